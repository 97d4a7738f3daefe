# A step runs either on every host or on the first, which then sends its commands to a candidate.
# No step uses run_once: with it, a failure or a lost connection ends the play, and nobody is removed.

- name: Begin the run
  ansible.builtin.set_fact:
    _rolekey_failure: ""
    _rolekey_self: {}
    _rolekey: {control: "", created: ""}
    _rolekey_pending: []
    _rolekey_file_sent: false
    _rolekey_revokes: false

- name: Prepare the hosts
  ansible.builtin.import_tasks: step.yml
  vars: {_rolekey_step: prepare.yml}

- name: Find or create the cluster
  ansible.builtin.import_tasks: step.yml
  vars: {_rolekey_step: cluster.yml, _rolekey_due: "{{ _rolekey_is_first and not _rolekey_failed }}"}

- name: Add the new nodes
  ansible.builtin.import_tasks: step.yml
  vars: {_rolekey_step: join.yml, _rolekey_due: "{{ not _rolekey_failed and _rolekey_exists and _rolekey_joins }}"}

- name: Bring the cluster in line with the variables and files
  ansible.builtin.import_tasks: step.yml
  vars: {_rolekey_step: converge.yml, _rolekey_due: "{{ _rolekey_is_first and not _rolekey_failed and _rolekey_exists }}"}

- name: After a failure, only take access away
  ansible.builtin.import_tasks: step.yml
  vars: {_rolekey_step: revoke.yml, _rolekey_due: "{{ _rolekey_is_first and _rolekey_failed and not _rolekey_file_sent }}"}

- name: After a failure, remove tags
  ansible.builtin.import_tasks: step.yml
  vars: {_rolekey_step: untag.yml, _rolekey_due: "{{ _rolekey_is_first and _rolekey_revokes }}"}

- name: Report what is not in force on all nodes
  ansible.builtin.debug:
    msg: "{{ _rolekey_pending }}"
  when: _rolekey_pending | length > 0

- name: Fail if a step has failed, or something is pending
  ansible.builtin.fail:
    msg: "{{ _rolekey_failure or others }}"
  vars:
    others: >-
      {{ 'The run has failed for ' ~ _rolekey_failed_hosts | join(', ') ~ '.' if _rolekey_failed
      else 'Something is pending; see above. rolekey_fail_on_pending decides whether that fails the run.' }}
  when: _rolekey_failed or (ansible_play_batch | map('extract', hostvars, '_rolekey_pending') | select | list | length > 0 and rolekey_fail_on_pending | bool)
