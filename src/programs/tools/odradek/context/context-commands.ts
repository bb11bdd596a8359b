import { parse, resolve } from 'node:path';
import { parseBootstrapServers } from '../../../../common/client/connection/bootstrap-servers.ts';
import { type Command, command } from '../../frame/command.ts';
import { contextNamed, type NamedContext, readContexts, writeContexts } from '../../frame/contexts.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { readFile, type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { clusterAddress } from '../../frame/with-cluster.ts';

const NAME = { name: { type: 'string', demandOption: true, describe: 'The name of the context' } } as const;
const VALID_NAME = /^\w[\w.-]{0,249}$/;
/** The variables that take precedence over the current context, or over its login. */
const VARIABLES = ['ODRADEK_BOOTSTRAP_SERVER', 'ODRADEK_CONTEXT', 'ODRADEK_COMMAND_CONFIG'];

const add = command({
  usage: 'add <name>',
  summary: 'give a name to a cluster and a login, or change a context. The first one becomes the current one',
  positionals: NAME,
  options: {
    'bootstrap-server': {
      alias: 'b',
      type: 'string',
      demandOption: true,
      describe: 'Bootstrap servers, as a comma-separated list of host:port',
    },
    'command-config': {
      type: 'string',
      describe: "Properties file of Kafka's clients. The context keeps its path, not its content",
    },
  },
  async run(context, { name, bootstrapServer, commandConfig: file }) {
    if (!VALID_NAME.test(name))
      throw new ToolError(`${name}: the name of a context has only letters, digits, '.', '_' and '-'`);
    const parsed = parseBootstrapServers(bootstrapServer);
    if (!parsed.ok) throw new ToolError(`--bootstrap-server: ${parsed.problem}`);
    const commandConfig = file === undefined ? undefined : resolve(context.workingDirectory, file);
    await checkLoginFile(context, { bootstrapServer, commandConfig });
    const { current, byName } = readContexts(context);
    const before = byName.get(name);
    const next = byName.size === 0 ? name : current;
    writeContexts(context, {
      current: next,
      byName: new Map(byName).set(name, { bootstrapServer, commandConfig }),
    });
    if (before === undefined) context.print(`Added context ${name}.`);
    else if (before.bootstrapServer === bootstrapServer && before.commandConfig === commandConfig)
      context.print(`Context ${name} is there already.`);
    else context.print(`Changed context ${name}, which was ${textOf(before)}.`);
    if (next === name) reportCurrent(context, name);
    else context.print(`Add --context ${name} to a command, or run: odradek context use ${name}`);
    return 0;
  },
});

/** A context must work in every directory, but Kafka's files resolve relative paths against the working directory. */
async function checkLoginFile(context: ToolContext, { bootstrapServer, commandConfig }: NamedContext) {
  if (commandConfig === undefined) return;
  readFile(context, commandConfig);
  const atRoot = { ...context, workingDirectory: parse(commandConfig).root };
  try {
    await clusterAddress(atRoot, { bootstrapServer, commandConfig });
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    context.complain(`Warning: ${error.message}`);
    context.complain(
      'The file of a context needs absolute paths, and its variables must be set for each command.',
    );
  }
}

function textOf({ bootstrapServer, commandConfig }: NamedContext): string {
  return commandConfig === undefined ? bootstrapServer : `${bootstrapServer} with ${commandConfig}`;
}

function reportCurrent(context: ToolContext, name: string | undefined): void {
  context.print(`Commands without -b use ${name === undefined ? 'localhost:9092' : `context ${name}`}.`);
  warnOfVariables(context);
}

function warnOfVariables({ environment, complain }: ToolContext): void {
  for (const name of VARIABLES.filter(each => environment[each]))
    complain(`Warning: ${name}=${environment[name]} takes precedence in this shell.`);
}

const list = command({
  usage: 'list',
  summary: 'show the contexts, and which one is current',
  options: { json: { type: 'boolean', default: false, describe: 'Print JSON' } },
  async run(context, { json }) {
    const { current, byName } = readContexts(context);
    const lines = [...byName.keys()].sort().map(name => {
      const { bootstrapServer, commandConfig = null } = byName.get(name)!;
      return { name, isCurrent: name === current, bootstrapServer, commandConfig };
    });
    if (json) printJson(context, lines);
    else if (lines.length === 0)
      context.print("There are no contexts. 'odradek context add NAME -b HOST:PORT' makes one.");
    else {
      printTable(
        context,
        ['context', 'current', 'bootstrap servers', 'login'],
        lines.map(each => [
          each.name,
          each.isCurrent ? 'yes' : '',
          each.bootstrapServer,
          each.commandConfig ?? '',
        ]),
      );
    }
    warnOfVariables(context);
    return 0;
  },
});

const use = command({
  usage: 'use <name>',
  summary: 'make a context the current one, which commands without -b use',
  positionals: NAME,
  options: {},
  async run(context, { name }) {
    const contexts = readContexts(context);
    contextNamed(contexts, name);
    writeContexts(context, { ...contexts, current: name });
    reportCurrent(context, name);
    return 0;
  },
});

const unset = command({
  usage: 'unset',
  summary: 'keep all contexts, but let commands without -b use localhost:9092',
  options: {},
  async run(context) {
    const contexts = readContexts(context);
    if (contexts.current !== undefined) writeContexts(context, { ...contexts, current: undefined });
    reportCurrent(context, undefined);
    return 0;
  },
});

const remove = command({
  usage: 'delete <name>',
  summary: 'delete a context. The cluster and the file of the login stay',
  positionals: NAME,
  options: {},
  async run(context, { name }) {
    const { current, byName } = readContexts(context);
    const rest = new Map(byName);
    if (!rest.delete(name)) {
      context.print(`There is no context ${name}.`);
      return 0;
    }
    writeContexts(context, { current: current === name ? undefined : current, byName: rest });
    context.print(`Deleted context ${name}.`);
    if (current === name) reportCurrent(context, undefined);
    return 0;
  },
});

export const CONTEXT_COMMANDS: readonly Command[] = [add, list, use, unset, remove];
