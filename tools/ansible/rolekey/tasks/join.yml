- name: Report the nodes that would join
  ansible.builtin.debug:
    msg: would join {{ rolekey_cluster_name }}
  changed_when: true
  when: ansible_check_mode and _rolekey_joins

# The admission string is only in the standard output of one command and the standard input of the
# next. Their standard error never has any part of it, so a task of its own shows that.
- when: not ansible_check_mode and _rolekey_joins
  block:
    - name: Make an admission string
      ansible.builtin.command:
        argv: >-
          {{ _rolekey_node + ['add', '--on-master', '--ttl=10m', _rolekey_self.name] + _rolekey_address_option
          + ['--master-capable=' ~ _rolekey_self.master_capable | ternary('yes', 'no')]
          + (['--tags=' ~ _rolekey_self.tags | join(',')] if _rolekey_self.tags else []) }}
      delegate_to: "{{ _rolekey.control }}"
      register: _rolekey_admission
      no_log: true
      failed_when: false

    - name: Join the cluster
      ansible.builtin.command:
        argv: "{{ ['noded', 'join', '-', '--node-name', _rolekey_self.name] + _rolekey_address_option }}"
        stdin: "{{ _rolekey_admission.stdout }}"
      register: _rolekey_join
      no_log: true
      failed_when: false
      when: _rolekey_admission.rc | default(1) == 0

    - name: Show the errors and warnings of the join
      ansible.builtin.debug:
        msg: "{{ (result.stderr | default('', true) or result.msg | default('', true)).splitlines() }}"
      vars:
        result: "{{ _rolekey_admission if _rolekey_join is skipped else _rolekey_join }}"
      when: result.rc | default(1) != 0 or result.stderr | length > 0
      failed_when: result.rc | default(1) != 0

- ansible.builtin.import_tasks: nodes.yml
