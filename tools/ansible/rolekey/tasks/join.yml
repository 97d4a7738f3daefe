- name: Report the nodes that would join
  ansible.builtin.debug:
    msg: would join {{ rolekey_cluster_name }}
  changed_when: true
  when: ansible_check_mode

# The join token is only in the standard output of one command and the standard input of the
# next. Their standard error never has any part of it, so other tasks can show that.
- when: not ansible_check_mode
  block:
    - ansible.builtin.import_tasks: admit.yml
      vars:
        _rolekey_required: false

    # The master may have lost its role during the command. The next one waits for the election, and
    # its string supersedes the first.
    - name: Try once more
      ansible.builtin.include_tasks: admit.yml
      when: not _rolekey_succeeded

    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: Join the cluster
        _rolekey_argv: "{{ ['noded', 'join', '-', '--node-name', _rolekey_self.name] + _rolekey_self.address_option }}"
        _rolekey_input: "{{ _rolekey_result.stdout }}"
        _rolekey_on: "{{ inventory_hostname }}"
        _rolekey_codes: [0, 3]
        _rolekey_changed: "{{ _rolekey_succeeded }}"
        _rolekey_secret: true

    - ansible.builtin.import_tasks: pending.yml

    - name: Note that the master does not reach the node
      ansible.builtin.set_fact:
        _rolekey_self: "{{ _rolekey_self | combine({'unreached': true}) }}"
      when: _rolekey_code | int == 3

    - name: Show the warnings of the join
      ansible.builtin.debug:
        msg: "{{ _rolekey_result.stderr_lines }}"
      when: _rolekey_result.stderr | length > 0
