# Scopes and grants follow tags, so the removal of a tag takes access away.

- ansible.builtin.import_tasks: nodes.yml

- name: Remove the tags that the variables lack
  ansible.builtin.include_tasks: change.yml
  loop: "{{ _rolekey_untagging }}"
  loop_control:
    loop_var: _rolekey_change
  vars:
    _rolekey_required: false
