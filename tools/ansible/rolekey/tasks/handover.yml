# The master cannot be demoted, and a node that is demoted runs no more commands.

- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Ask which node is the master
    _rolekey_argv: "{{ _rolekey_cluster + ['getmaster'] }}"

- name: Note the master
  ansible.builtin.set_fact:
    _rolekey_master: "{{ _rolekey_result.stdout }}"

- vars:
    master: "{{ _rolekey_master }}"
    # Hosts that have answered come first.
    successor: >-
      {{ (rolekey_candidates | select('in', _rolekey.hosts.values() | list + ansible_play_batch) | list + rolekey_candidates) | first }}
  block:
    - name: Would move the master role to {{ successor }}
      ansible.builtin.debug:
        msg: check mode
      changed_when: true
      when: ansible_check_mode and master in _rolekey_plan.demoted

    # Only the master can give its role to a candidate without a vote, or with --failover-by=master.
    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: Move the master role to {{ successor }}
        _rolekey_argv: "{{ _rolekey_cluster + ['master-failover'] + (['--to', _rolekey.names[successor]] if master in _rolekey.hosts else []) }}"
        _rolekey_on: "{{ _rolekey.hosts.get(master, successor) }}"
        _rolekey_changed: "{{ _rolekey_succeeded }}"
      when: not ansible_check_mode and master in _rolekey_plan.demoted

    - name: Run the commands on a chosen candidate
      ansible.builtin.set_fact:
        _rolekey: "{{ _rolekey | combine({'control': successor if master in _rolekey_plan.demoted else _rolekey.hosts.get(master, successor)}) }}"
      when: not ansible_check_mode
