# The programs have these names also on machines where gnt-cluster and gnt-node are Ganeti's.
_rolekey_cluster: [rolekey, cluster]
_rolekey_node: [rolekey, node]

# These are true of the host for which a task runs.
_rolekey_joins: "{{ _rolekey_self.status.state != 'member' }}"
_rolekey_is_first: "{{ inventory_hostname == ansible_play_batch[0] }}"
_rolekey_address_option: "{{ ['--address', rolekey_address] if rolekey_address else [] }}"

_rolekey_joining: >-
  {{ ansible_play_batch | map('extract', hostvars, '_rolekey_self') | rejectattr('status.state', 'eq', 'member') | list }}

# The size of the pool once it has no room.
_rolekey_pool_size: >-
  {{ [(_rolekey_info.stdout | from_json).candidate_pool_size, _rolekey_nodes.values() | selectattr('master_candidate') | list | length] | min }}

_rolekey_files:
  - path: "{{ rolekey_team_file }}"
    command: "{{ ['admin', 'apply'] + ['--readmit='] | product(rolekey_readmit) | map('join') | list }}"
    check: "{{ ['--dry-run'] + ['--assume-node='] | product(_rolekey_joining | map(attribute='name')) | map('join') | list }}"
  - path: "{{ rolekey_grants_file }}"
    command: [grants, apply]
    check: [--dry-run]

_rolekey_apply: >-
  {{ _rolekey_cluster + _rolekey_file.command + ['--on-master', '--json', '-'] + (_rolekey_file.check if ansible_check_mode else []) }}
_rolekey_list_jobs: [rolekey, job, list, --on-master, --json, -o, "id,summary"]

# Whether the connection or a signal has ended the command of _rolekey_result.
_rolekey_interrupted: "{{ _rolekey_result.cmd is not defined or _rolekey_result.rc < 0 }}"
