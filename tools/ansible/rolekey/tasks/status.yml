# Adds the state of _rolekey_candidate to _rolekey_answers, if it answers.

- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Read the state of {{ _rolekey_candidate }}
    _rolekey_argv: [noded, status, --json]
    _rolekey_on: "{{ _rolekey_candidate }}"
    _rolekey_required: false

- name: Note the answer
  ansible.builtin.set_fact:
    _rolekey_answers: "{{ _rolekey_answers | combine({_rolekey_candidate: _rolekey_result.stdout | from_json}) }}"
  when: _rolekey_succeeded
