# A step has failed, so the nodes may not be what the files expect. These tasks only take access away.
# They rely on no earlier step.

- ansible.builtin.import_tasks: survey.yml
  vars:
    _rolekey_asked: "{{ _rolekey_candidates }}"

- name: Report that nobody can be removed
  ansible.builtin.fail:
    msg: The role cannot remove anybody now. {{ _rolekey.refusal }} To refuse a person without a master, run noded deny NAME on each node.
  when: _rolekey.refusal | length > 0

- when: _rolekey.control | length > 0
  block:
    - name: Say what the run leaves out
      ansible.builtin.set_fact:
        _rolekey_revokes: true
        _rolekey_pending: "{{ _rolekey_pending + [text] }}"
      vars:
        text: >-
          A step has failed, so the rest of the run only takes access away.
          Correct the fault, or leave its host out with --limit, and run the playbook again.

    - name: Take away what the team file takes away
      ansible.builtin.include_tasks: apply.yml
      vars:
        _rolekey_file: {path: "{{ rolekey_team_file }}", words: [admin, apply, --revoke-only], check: [--dry-run]}
      when: rolekey_team_file | length > 0
