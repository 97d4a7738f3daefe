- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Apply {{ _rolekey_file.path }}
    _rolekey_argv: >-
      {{ _rolekey_cluster + _rolekey_file.words + ['--on-master', '--json', '-'] + (_rolekey_file.check if ansible_check_mode else []) }}
    _rolekey_input: "{{ lookup('ansible.builtin.file', _rolekey_file.path, rstrip=false) | string }}"
    _rolekey_codes: [0, 3]
    _rolekey_changed: "{{ _rolekey_succeeded and (_rolekey_result.stdout | from_json).changed }}"
