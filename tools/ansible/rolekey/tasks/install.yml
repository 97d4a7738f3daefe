- name: Copy the package
  ansible.builtin.copy:
    src: "{{ rolekey_deb }}"
    dest: /var/cache/rolekey.deb
    mode: "0644"
  register: _rolekey_copy
  when: rolekey_deb | length > 0

- name: Install the package
  ansible.builtin.apt:
    deb: "{{ '/var/cache/rolekey.deb' if rolekey_deb else omit }}"
    name: "{{ omit if rolekey_deb else rolekey_package }}"
  when:
    - (rolekey_deb ~ rolekey_package) | length > 0
    - not (ansible_check_mode and _rolekey_copy is changed)
