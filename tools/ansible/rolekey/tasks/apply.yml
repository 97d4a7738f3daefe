# The first host does it. With run_once, a lost connection would end the play in spite of ignore_unreachable.
- name: Apply {{ _rolekey_file.path }}
  ansible.builtin.command:
    argv: "{{ _rolekey_apply }}"
    stdin: "{{ lookup('ansible.builtin.file', _rolekey_file.path, rstrip=false) | string }}"
    stdin_add_newline: false
  delegate_to: "{{ _rolekey.control }}"
  run_once: false
  ignore_unreachable: "{{ not ansible_check_mode }}"
  when: _rolekey_is_first
  register: _rolekey_result
  check_mode: false
  changed_when: not _rolekey_interrupted and _rolekey_result.rc in [0, 3] and (_rolekey_result.stdout | from_json).changed
  failed_when: false

- name: Follow the interrupted command
  ansible.builtin.include_tasks: reconnect.yml
  run_once: true
  when: _rolekey_interrupted and not ansible_check_mode

- name: Report the refusal of {{ _rolekey_file.path }}
  ansible.builtin.fail:
    msg: "{{ _rolekey_result.stderr | default('', true) or _rolekey_result.msg }}"
  run_once: true
  when: _rolekey_interrupted or _rolekey_result.rc not in [0, 3]

- name: Show the plan of {{ _rolekey_file.path }}
  ansible.builtin.debug:
    msg:
      plan: "{{ _rolekey_result.stdout | from_json }}"
      messages: "{{ _rolekey_result.stderr_lines }}"
  run_once: true
  when: _rolekey_result is changed

- ansible.builtin.import_tasks: pending.yml
