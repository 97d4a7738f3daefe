# The master cannot be demoted, and a node that is demoted runs no more commands.

- name: Ask which node is the master
  ansible.builtin.command:
    argv: "{{ _rolekey_cluster + ['getmaster'] }}"
  delegate_to: "{{ _rolekey.control }}"
  run_once: true
  register: _rolekey_master
  check_mode: false
  changed_when: false

- run_once: true
  vars:
    master: "{{ _rolekey_master.stdout }}"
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
    - name: Move the master role to {{ successor }}
      ansible.builtin.command:
        argv: "{{ _rolekey_cluster + ['master-failover'] + (['--to', _rolekey.names[successor]] if master in _rolekey.hosts else []) }}"
      delegate_to: "{{ _rolekey.hosts.get(master, successor) }}"
      when: not ansible_check_mode and master in _rolekey_plan.demoted

    - name: Run the commands on a chosen candidate
      ansible.builtin.set_fact:
        _rolekey: "{{ _rolekey | combine({'control': successor if master in _rolekey_plan.demoted else _rolekey.hosts.get(master, successor)}) }}"
      when: not ansible_check_mode
