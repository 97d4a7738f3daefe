package sshkeys

import (
	"slices"
	"strings"

	"rolekey/internal/report/fault"
)

// methodSwitches maps the authentication methods that can follow a key to the settings that enable them.
var methodSwitches = map[string]string{
	"password":             "PasswordAuthentication",
	"keyboard-interactive": "KbdInteractiveAuthentication",
	"hostbased":            "HostbasedAuthentication",
	"gssapi-with-mic":      "GSSAPIAuthentication",
}

// listStepFaults returns a fault if AuthenticationMethods has no list of steps that includes a key, and
// that a person can complete for account a. A person is assumed to have the password or second key.
func (c Config) listStepFaults(a Account) fault.List {
	value := c.readValue("AuthenticationMethods")
	if value == "" || value == "any" {
		return nil
	}

	obstacle := ""
	for list := range strings.FieldsSeq(value) {
		steps := strings.Split(list, ",")
		if !slices.Contains(steps, "publickey") {
			continue
		}
		if obstacle = c.findStepObstacle(a, steps); obstacle == "" {
			return nil
		}
	}

	if obstacle == "" {
		return fault.List{c.blameSetting("sshd accepts no keys", "AuthenticationMethods", value)}
	}
	f := c.blameSetting("sshd asks for a step besides the key that "+a.Name+" cannot pass", "AuthenticationMethods", value)
	f.Text += ", and " + obstacle
	return fault.List{f}
}

// findStepObstacle returns the setting, with its value and location, because of which one of the
// authentication steps always fails for account a. It returns "" if there is none.
func (c Config) findStepObstacle(a Account, steps []string) string {
	rootMayNotType := a.UID == 0 && (c.PermitRootLogin == "prohibit-password" || c.PermitRootLogin == "without-password")
	for _, step := range steps {
		method, _, _ := strings.Cut(step, ":") // drop a device, as in keyboard-interactive:pam
		isInteractive := method == "keyboard-interactive"

		switch name, hasSwitch := methodSwitches[method]; {
		case rootMayNotType && (method == "password" || isInteractive):
			return "PermitRootLogin prohibit-password" + c.locateSetting("PermitRootLogin")
		case hasSwitch && c.readValue(name) == "no":
			return name + " no" + c.locateSetting(name)
		case isInteractive && c.lacksPAM(): // only PAM asks such questions
			return "UsePAM no" + c.locateSetting("UsePAM")
		}
	}
	return ""
}

// lacksPAM reports whether sshd is known not to use PAM. An sshd that was built without PAM does not
// report the setting UsePAM.
func (c Config) lacksPAM() bool { return c.Answered() && c.readValue("UsePAM") != "yes" }
