/** Variables that keep the commands of tests away from the clusters that the machine's user has named. */
export const NO_CONTEXT: Readonly<Record<string, string>> = {
  ODRADEK_CONTEXTS_FILE: '/dev/null/contexts.json',
  ODRADEK_CONTEXT: '',
  ODRADEK_BOOTSTRAP_SERVER: '',
  ODRADEK_COMMAND_CONFIG: '',
};
