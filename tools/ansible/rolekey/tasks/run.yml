# Runs the command _rolekey_argv, and sets _rolekey_result. vars/main.yml has the other parameters.
# All commands of the role run here.

- name: "{{ _rolekey_title }}"
  ansible.builtin.command:
    argv: "{{ _rolekey_argv }}"
    # With an empty text, the command would inherit Ansible's terminal. An empty line declines a question.
    stdin: "{{ _rolekey_input | default('\n', true) | string }}"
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
