# Runs the command _rolekey_argv, and sets _rolekey_result. vars/main.yml has the other parameters.
# All commands of the role run here.

- name: "{{ _rolekey_title }}"
  ansible.builtin.command:
    # With an empty stdin, the command would inherit Ansible's terminal. With a text that it does not
    # read, the task fails if the command exits first.
    argv: >-
      {{ ['sh', '-c', 'exec "$@"' if _rolekey_input else 'exec "$@" </dev/null', 'sh'] + _rolekey_argv }}
    stdin: "{{ _rolekey_input | string }}"
    stdin_add_newline: false
  delegate_to: "{{ _rolekey_on }}"
  register: _rolekey_result
  check_mode: false
  changed_when: _rolekey_changed | bool
  failed_when: false
  no_log: "{{ _rolekey_secret }}"

- name: Require that the command has succeeded
  ansible.builtin.fail:
    msg: "{{ _rolekey_title }}: {{ _rolekey_error }}"
  when: _rolekey_required | bool and not _rolekey_succeeded
