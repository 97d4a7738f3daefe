// Package services implements the commands that grant certificates, secrets and files.
package services
