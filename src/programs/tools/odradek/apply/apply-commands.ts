import { command } from '../../frame/command.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { printJson, printLines } from '../../frame/output.ts';
import { READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';

/* Each command imports its work when it runs: help and completion need neither the YAML library nor ajv. */

const PATHS = {
  paths: {
    type: 'string',
    array: true,
    demandOption: true,
    describe: 'YAML or JSON files, or folders of them',
  },
} as const;

export const applyCommand = command({
  usage: 'apply <paths..>',
  summary: 'give the cluster the topics, users, ACLs and quotas that files describe',
  positionals: PATHS,
  options: {
    ...READ_OPTIONS,
    prune: { type: 'boolean', default: false, describe: 'Delete what the files own and do not list' },
    'allow-data-loss': { type: 'boolean', default: false, describe: 'Allow changes that lose records' },
    'allow-lockout': {
      type: 'boolean',
      default: false,
      describe: 'Allow changes that may lock this login or the nodes out',
    },
    'set-password': {
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe:
        "An existing user whose password is to be replaced, or a pattern as 'shop-*'; any number of times",
    },
    'dry-run': { type: 'boolean', default: false, describe: 'Make all checks, and change nothing' },
  },
  run: async (context, args) => (await import('./run-apply.ts')).runApply(context, args),
});

export const diffCommand = command({
  usage: 'diff <paths..>',
  summary: 'show how the cluster differs from files; exits with 2 if it does',
  positionals: PATHS,
  options: READ_OPTIONS,
  run: async (context, args) => (await import('./run-apply.ts')).runDiff(context, args),
});

export const exportCommand = command({
  usage: 'export',
  summary: "print the cluster's topics, users, ACLs and quotas as a file for 'odradek apply'",
  options: {
    ...READ_OPTIONS,
    schema: { type: 'boolean', default: false, describe: 'Print the JSON Schema of such files instead' },
  },
  async run(context, args) {
    if (args.schema) {
      printJson(context, (await import('../../../apply/files/file-schema.ts')).FILE_SCHEMA);
      return 0;
    }
    const { exportState, yamlText } = await import('../../../apply/files/export-state.ts');
    const { file, gaps, notes } = await withCluster(context, args, exportState);
    if (args.json) printJson(context, file);
    else printLines(context, yamlText(file).trimEnd().split('\n'));
    for (const note of notes) context.complain(note);
    for (const gap of gaps) context.complain(`The export is incomplete: ${gap}`);
    return gaps.length > 0 ? INCOMPLETE : 0;
  },
});
