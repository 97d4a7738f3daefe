package textform

// HiddenText is shown in place of a text about a person to callers that lack the admin permission.
// "rolekey ganeti sync" is such a caller; it recognizes this placeholder, and instead prints how root
// can read the hidden text.
const HiddenText = "(about an administrator; only the permission admin shows it)"
