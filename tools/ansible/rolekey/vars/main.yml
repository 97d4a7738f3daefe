# The programs have these names also on machines where gnt-cluster and gnt-node are Ganeti's.
_rolekey_cluster: [rolekey, cluster]
_rolekey_node: [rolekey, node]
_rolekey_list_jobs: [rolekey, job, list, --on-master, --json, -o, "id,summary"]
_rolekey_readmit_options: "{{ ['--readmit='] | product(rolekey_readmit) | map('join') | list }}"

# The parameters of tasks/step.yml and tasks/run.yml, unless a task gives others.
_rolekey_due: true
_rolekey_on: "{{ _rolekey_survey.control or inventory_hostname }}"  # a skipped task needs a host, too
_rolekey_input: ""
_rolekey_codes: [0]      # the exit codes that mean success
_rolekey_required: true  # whether a failure of the command ends the step
_rolekey_changed: false
_rolekey_secret: false

# These describe _rolekey_result. A command is interrupted if the connection or a signal has ended it.
_rolekey_code: "{{ _rolekey_result.rc | default(-1) }}"
_rolekey_succeeded: "{{ _rolekey_code | int in _rolekey_codes }}"
_rolekey_interrupted: "{{ _rolekey_result.cmd is not defined or _rolekey_code | int < 0 }}"
_rolekey_error: "{{ _rolekey_result.stderr | default('', true) or _rolekey_result.msg | default('') }}"

# These have a value also if the variables are wrong.
_rolekey_group: "{{ groups[rolekey_group | string] | default([]) }}"
_rolekey_candidates: "{{ [rolekey_candidates | default([])] | flatten | select('in', groups.all) | list }}"

# These are true of the host for which a task runs.
_rolekey_is_first: "{{ inventory_hostname == ansible_play_batch[0] }}"
_rolekey_joins: "{{ _rolekey_self.status.state != 'member' and inventory_hostname != _rolekey_survey.created }}"

# The first host has the facts about the cluster.
_rolekey_survey: "{{ hostvars[ansible_play_batch[0]]._rolekey }}"
_rolekey_exists: "{{ _rolekey_survey.control | length > 0 }}"

_rolekey_failed: "{{ _rolekey_failed_hosts | length > 0 }}"

# The _rolekey_self of the hosts that have passed tasks/prepare.yml.
_rolekey_prepared: "{{ ansible_play_batch | map('extract', hostvars, '_rolekey_self') | select | list }}"
_rolekey_joining: "{{ _rolekey_prepared | rejectattr('status.state', 'eq', 'member') | list }}"
_rolekey_untagging: "{{ (lookup('ansible.builtin.template', 'untagging.j2') | from_yaml).changes }}"

# The size of the pool once it has no room.
_rolekey_pool_size: "{{ [_rolekey_pool_limit | int, _rolekey_nodes.values() | selectattr('master_candidate') | list | length] | min }}"
