# Every host of the group has said that it is in no cluster.

- name: Require a decision about the recovery key
  ansible.builtin.assert:
    quiet: true
    that: (rolekey_recovery_recipients | length > 0) != (rolekey_no_recovery_key | bool)
    fail_msg: A new cluster needs either rolekey_recovery_recipients or rolekey_no_recovery_key.

- name: Report what a new cluster would be
  ansible.builtin.debug:
    msg: "{{ rolekey_candidates[0] }} would create {{ rolekey_cluster_name }}, and the other hosts would join it"
  changed_when: true
  when: ansible_check_mode

- when: not ansible_check_mode
  vars:
    first: "{{ rolekey_candidates[0] }}"
    host: "{{ hostvars[first]._rolekey_self }}"
    needs_no_reach: >-
      {{ _rolekey_prepared | rejectattr('account', 'eq', 'root') | list | length > 0
      and rolekey_init_options | select('match', '--ssh-reach') | list | length == 0 }}
  block:
    # With a pool of one, no node becomes a candidate by joining.
    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: Create the cluster on the first candidate
        _rolekey_argv: >-
          {{ _rolekey_cluster + ['init', rolekey_cluster_name, '--node-name', host.name] + host.address_option
          + (['--no-recovery-key'] if rolekey_no_recovery_key | bool else [])
          + ['--recovery-recipient='] | product(rolekey_recovery_recipients) | map('join') | list
          + (['--ssh-reach=none'] if needs_no_reach | bool else [])
          + rolekey_init_options + ['--candidate-pool-size=1', '--json'] }}
        _rolekey_on: "{{ first }}"
        _rolekey_changed: "{{ _rolekey_succeeded }}"

    - name: Show where the recovery key is, and the warnings of init
      ansible.builtin.debug:
        msg: "{{ _rolekey_result.stderr_lines }}"
      when: _rolekey_result.stderr | length > 0

    - name: Run the commands on the first candidate
      ansible.builtin.set_fact:
        _rolekey: "{{ _rolekey | combine({'control': first, 'created': first, 'hosts': {host.name: first}}) }}"
