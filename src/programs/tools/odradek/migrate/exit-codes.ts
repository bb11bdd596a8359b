/** The exit codes of `odradek migrate`. As in every command, 1 means that the command itself failed. */
export const ExitCode = { YES: 0, NO: 2, UNKNOWN: 3 } as const;
