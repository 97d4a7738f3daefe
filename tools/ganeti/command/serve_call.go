package command

import (
	"github.com/spf13/cobra"

	"rolekey/internal/safetext"
	"rolekey/tools/ganeti/host"
)

func init() { subcommands = append(subcommands, (*app).newServeCallCommand) }

func (a *app) newServeCallCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "serve-call",
		Short:  "Answer one call of rolekey ganeti on another node",
		Hidden: true,
		Args:   refuseArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return host.ServeCall(cmd.Context(), host.NewLocal(a.layout), a.In, safetext.Raw(a.Out))
		},
	}
}
