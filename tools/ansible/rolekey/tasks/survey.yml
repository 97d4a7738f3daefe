# Sets _rolekey (templates/survey.j2). It asks the candidates in _rolekey_asked for their state.

- name: Forget earlier answers
  ansible.builtin.set_fact:
    _rolekey_answers: {}

- name: Ask the candidates
  ansible.builtin.include_tasks: status.yml
  loop: "{{ _rolekey_asked }}"
  loop_control:
    loop_var: _rolekey_candidate

- name: Choose the candidate that runs the commands
  ansible.builtin.set_fact:
    _rolekey: "{{ lookup('ansible.builtin.template', 'survey.j2') | from_yaml }}"
