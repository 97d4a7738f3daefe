# Every host of the group has said that it is in no cluster.

- name: Require a decision about the recovery key
  ansible.builtin.assert:
    quiet: true
    that: (rolekey_recovery_recipients | length > 0) != (rolekey_no_recovery_key | bool)
    fail_msg: A new cluster needs either rolekey_recovery_recipients or rolekey_no_recovery_key.
  run_once: true

- name: Report what a new cluster would be
  ansible.builtin.debug:
    msg: would {{ 'create' if inventory_hostname == rolekey_candidates[0] else 'join' }} {{ rolekey_cluster_name }}
  changed_when: true
  when: ansible_check_mode

- when: not ansible_check_mode
  any_errors_fatal: true
  block:
    # With a pool of one, no node becomes a candidate by joining.
    - name: Create the cluster on the first candidate
      ansible.builtin.command:
        argv: >-
          {{ _rolekey_cluster + ['init', rolekey_cluster_name, '--node-name', _rolekey_self.name] + _rolekey_address_option
          + (['--no-recovery-key'] if rolekey_no_recovery_key | bool else [])
          + ['--recovery-recipient='] | product(rolekey_recovery_recipients) | map('join') | list
          + rolekey_init_options + ['--candidate-pool-size=1', '--json'] }}
      register: _rolekey_init
      when: inventory_hostname == rolekey_candidates[0]

    - name: Show where the recovery key is, and the warnings of init
      ansible.builtin.debug:
        msg: "{{ _rolekey_init.stderr_lines }}"
      when: _rolekey_init.stderr | default('') | length > 0

    - name: Note that the first candidate is a member
      ansible.builtin.set_fact:
        _rolekey_self: "{{ _rolekey_self | combine({'status': {'state': 'member', 'node': (_rolekey_init.stdout | from_json).node}}) }}"
      when: inventory_hostname == rolekey_candidates[0]

    - name: Run the commands on the first candidate
      ansible.builtin.set_fact:
        _rolekey: "{{ _rolekey | combine({'control': first, 'hosts': {_rolekey.names[first]: first}}) }}"
      vars:
        first: "{{ rolekey_candidates[0] }}"
      run_once: true
