# Applies _rolekey_file: its path, the words of the command for it, and more arguments for check mode.

- when: not ansible_check_mode
  block:
    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: List the jobs, to tell later ones from them
        _rolekey_argv: "{{ _rolekey_list_jobs }}"
        # The command for the file says better what it means that there is no master.
        _rolekey_required: false

    - name: Note the jobs
      ansible.builtin.set_fact:
        _rolekey_old_jobs: "{{ _rolekey_result.stdout | from_json | map(attribute='id') | list if _rolekey_succeeded else [] }}"

- ansible.builtin.import_tasks: send.yml
  vars:
    _rolekey_required: false

- name: Follow the interrupted command
  ansible.builtin.include_tasks: reconnect.yml
  when: _rolekey_interrupted and not ansible_check_mode

- name: Note that the cluster has judged the file
  ansible.builtin.set_fact:
    _rolekey_file_sent: true

- name: Report the refusal of {{ _rolekey_file.path }}
  ansible.builtin.fail:
    msg: "{{ _rolekey_error }}"
  when: _rolekey_code | int not in [0, 3]

- name: Show the plan of {{ _rolekey_file.path }}
  ansible.builtin.debug:
    msg:
      plan: "{{ _rolekey_result.stdout | from_json }}"
      messages: "{{ _rolekey_result.stderr_lines }}"
  when: _rolekey_result is changed

- ansible.builtin.import_tasks: pending.yml
