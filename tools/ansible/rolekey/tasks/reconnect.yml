# The connection has ended during the command, as it does if the team file takes away the key with
# which Ansible has logged in. The job goes on without the command.

- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Log in again
    _rolekey_argv: "{{ _rolekey_list_jobs }}"
    _rolekey_required: false

- name: Report that the result is unknown
  ansible.builtin.fail:
    msg: >-
      The connection to {{ _rolekey.control }} has ended while {{ _rolekey_file.path }} was applied, and Ansible
      cannot log in again. If the team file removes or limits the key that Ansible uses, that change is
      committed, and its job goes on. This run does not know whether all nodes have it, and applies no
      further file. Run the playbook again with a key of the team file. The error: {{ _rolekey_error }}
  when: not _rolekey_succeeded

- name: Note the jobs of the interrupted command
  ansible.builtin.set_fact:
    _rolekey_new_jobs: >-
      {{ _rolekey_result.stdout | from_json | selectattr('summary', 'contains', 'CLUSTER_ADMIN_APPLY')
      | map(attribute='id') | reject('in', _rolekey_old_jobs) | list }}

# What is pending or has failed is left to the repeated command. Jobs for people end in their order.
- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Wait for the job of the interrupted command
    _rolekey_argv: [rolekey, job, watch, --on-master, "{{ _rolekey_new_jobs | max | default('') }}"]
    _rolekey_codes: [0, 3]
    _rolekey_changed: "{{ _rolekey_succeeded }}"
    _rolekey_required: false
  when: _rolekey_new_jobs | length > 0

- ansible.builtin.import_tasks: send.yml
  vars:
    _rolekey_required: false
