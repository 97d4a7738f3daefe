# Ansible would check the entry point main by itself, before the role can handle a failure.
- name: Check the types of the variables
  ansible.builtin.validate_argument_spec:
    argument_spec: "{{ (lookup('ansible.builtin.file', role_path ~ '/meta/argument_specs.yml') | from_yaml).argument_specs.variables.options }}"

# That check accepts whatever it can convert. YAML reads 1.10 as the number 1.1, and on as true.
- name: Require lists of strings
  ansible.builtin.fail:
    msg: "{{ item.name }} must be a list of strings. Put quotes around values such as 1.10 and on."
  loop:
    - {name: rolekey_tags, list: "{{ rolekey_tags | default([]) }}"}
    - {name: rolekey_readmit, list: "{{ rolekey_readmit }}"}
  when: item.list is string or item.list is mapping or item.list is not iterable or item.list | reject('string') | list | length > 0

- name: Check the candidates
  ansible.builtin.assert:
    quiet: true
    that:
      - inventory_hostname in _rolekey_group
      - rolekey_candidates | length > 0
      - rolekey_candidates | difference(_rolekey_group) | length == 0
      - rolekey_master_capable | bool or inventory_hostname not in rolekey_candidates
    fail_msg: >-
      This host and all of rolekey_candidates must be in the group {{ rolekey_group }} (rolekey_group).
      There must be a candidate, and each must have rolekey_master_capable.
