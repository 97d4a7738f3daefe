- name: Report the nodes that would join
  ansible.builtin.debug:
    msg: would join {{ rolekey_cluster_name }}
  changed_when: true
  when: ansible_check_mode

# The admission string is only in the standard output of one command and the standard input of the
# next. Their standard error never has any part of it, so other tasks can show that.
- when: not ansible_check_mode
  block:
    # Without --master-capable, a node is master capable unless its name was in a scope.
    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: Make an admission string
        _rolekey_argv: >-
          {{ _rolekey_node + ['add', '--on-master', '--ttl=10m', _rolekey_self.name] + _rolekey_self.address_option
          + ([] if _rolekey_self.master_capable else ['--master-capable=no'])
          + (['--tags=' ~ _rolekey_self.tags | join(',')] if _rolekey_self.tags else []) }}
        _rolekey_changed: "{{ _rolekey_succeeded }}"
        _rolekey_secret: true

    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: Join the cluster
        _rolekey_argv: "{{ ['noded', 'join', '-', '--node-name', _rolekey_self.name] + _rolekey_self.address_option }}"
        _rolekey_input: "{{ _rolekey_result.stdout }}"
        _rolekey_on: "{{ inventory_hostname }}"
        _rolekey_changed: "{{ _rolekey_succeeded }}"
        _rolekey_secret: true

    - name: Show the warnings of the join
      ansible.builtin.debug:
        msg: "{{ _rolekey_result.stderr_lines }}"
      when: _rolekey_result.stderr | length > 0
