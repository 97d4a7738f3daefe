package textform

// HiddenText replaces a text about a person for callers without the permission admin.
// "rolekey ganeti sync" is such a caller, and prints in its place how root can read the text.
const HiddenText = "(about an administrator; only the permission admin shows it)"
