# The connection has ended during the command, as it does if the team file takes away the key with
# which Ansible has logged in. The job goes on without the command.

- name: Log in again
  ansible.builtin.command:
    argv: "{{ _rolekey_list_jobs }}"
  delegate_to: "{{ _rolekey.control }}"
  run_once: false
  register: _rolekey_jobs_after
  ignore_unreachable: true
  changed_when: false
  when: _rolekey_is_first

- name: Report that the result is unknown
  ansible.builtin.fail:
    msg: >-
      The connection to {{ _rolekey.control }} has ended while {{ _rolekey_file.path }} was applied, and Ansible
      cannot log in again. If the team file removes or limits the key that Ansible uses, that change is
      committed, and its job goes on. This run does not know whether all nodes have it, and applies no
      further file. Run the playbook again with a key of the team file. ssh says: {{ _rolekey_jobs_after.msg }}
  run_once: true
  when: _rolekey_jobs_after is unreachable

# What is pending is left to the repeated command.
- name: Wait for the job of the interrupted command
  ansible.builtin.command:
    argv: [rolekey, job, watch, --on-master, "{{ item.id }}"]
  loop: >-
    {{ _rolekey_jobs_after.stdout | from_json | selectattr('summary', 'contains', 'CLUSTER_ADMIN_APPLY')
    | rejectattr('id', 'in', _rolekey_jobs_before.stdout | from_json | map(attribute='id') | list) | list }}
  delegate_to: "{{ _rolekey.control }}"
  run_once: true
  register: _rolekey_job
  failed_when: _rolekey_job.rc not in [0, 3]

- name: Apply the file again
  ansible.builtin.command:
    argv: "{{ _rolekey_apply }}"
    stdin: "{{ lookup('ansible.builtin.file', _rolekey_file.path, rstrip=false) | string }}"
    stdin_add_newline: false
  delegate_to: "{{ _rolekey.control }}"
  run_once: true
  register: _rolekey_result
  changed_when: _rolekey_result.rc in [0, 3] and (_rolekey_result.stdout | from_json).changed
  failed_when: _rolekey_result.rc not in [0, 3]
