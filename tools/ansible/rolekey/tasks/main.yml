- name: Check the variables
  ansible.builtin.assert:
    quiet: true
    that:
      - inventory_hostname in groups[rolekey_group] | default([])
      - rolekey_candidates | length > 0
      - rolekey_candidates | difference(groups[rolekey_group]) | length == 0
      - rolekey_master_capable | bool or inventory_hostname not in rolekey_candidates
    fail_msg: >-
      This host and all of rolekey_candidates must be in the group {{ rolekey_group }} (rolekey_group).
      There must be a candidate, and each must have rolekey_master_capable.

- ansible.builtin.import_tasks: install.yml

- ansible.builtin.import_tasks: survey.yml

- name: Create the cluster
  ansible.builtin.include_tasks: create.yml
  when: not _rolekey.control

# In check mode there is nothing to ask if the cluster would be created.
- name: Bring the cluster in line with the variables
  ansible.builtin.include_tasks: converge.yml
  when: _rolekey.control | length > 0
