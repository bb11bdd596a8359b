import { randomUuid } from '../../../../common/base/uuid.ts';
import {
  MetaPropertiesError,
  readMetaProperties,
} from '../../../../broker/log/directories/meta-properties.ts';
import { isDiskError } from '../../../../broker/log/disk/log-directory-state.ts';
import { parseClusterId, parseListedVoters } from '../../../nodes/format/format-arguments.ts';
import { parseScramArgument } from '../../../nodes/format/scram-argument.ts';
import {
  directoriesOf,
  FORMAT_KEYS,
  FormatError,
  formatStorage,
  type InitialVoters,
} from '../../../nodes/format/storage-formatter.ts';
import { inUseError } from '../../../nodes/format/storage-errors.ts';
import { LockedError } from '../../../../common/runtime/runtime.ts';
import { loadKeys, STORAGE_KEYS } from '../../../nodes/configuration-files.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type Command, command } from '../../frame/command.ts';

const CONFIG_OPTION = {
  alias: 'c',
  type: 'string',
  demandOption: true,
  describe: 'The configuration file',
} as const;

const format = command({
  usage: 'format',
  summary: 'make the directories of a node ready for its first start',
  options: {
    config: CONFIG_OPTION,
    'cluster-id': {
      alias: 't',
      type: 'string',
      demandOption: true,
      describe: 'The id of the cluster: any text, the same on all nodes',
    },
    'ignore-formatted': {
      alias: 'g',
      type: 'boolean',
      default: false,
      describe: 'Skip directories that are already formatted',
    },
    'release-version': {
      alias: 'r',
      type: 'string',
      describe: 'The release whose feature levels the cluster begins with',
    },
    feature: {
      alias: 'f',
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'feature=level',
    },
    standalone: {
      alias: 's',
      type: 'boolean',
      default: false,
      describe: 'This controller is the first and only voter',
    },
    'no-initial-controllers': {
      alias: 'N',
      type: 'boolean',
      default: false,
      describe: 'Join an existing quorum instead of starting one',
    },
    'initial-controllers': {
      alias: 'I',
      type: 'string',
      describe: 'The first voters, each as id@host:port:directory',
    },
    'add-scram': {
      alias: 'S',
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'A first user, as SCRAM-SHA-256=[name=alice,password=secret]',
    },
    override: OVERRIDE_OPTION,
  },
  // yargs would read --no-initial-controllers as the absence of --initial-controllers.
  parser: { 'boolean-negation': false },
  async run(context, args) {
    const config = loadKeys(context, FORMAT_KEYS, args.config, args.override, { checksAllValues: true });
    const { formatted, unreadable, metadataVersion } = attempt(() =>
      formatStorage(context.runtime, config, {
        clusterId: parseClusterId(args.clusterId, '--cluster-id'),
        releaseVersion: args.releaseVersion,
        features: parseFeatures(args.feature),
        credentials: args.addScram.map(text =>
          parseScramArgument(text, size => context.runtime.random.bytes(size)),
        ),
        initialVoters: initialVoters(args),
        ignoreFormatted: args.ignoreFormatted,
        mayBeRunning: args.ignoreFormatted,
      }),
    );
    for (const directory of unreadable)
      context.print(`I/O error trying to read log directory ${directory}. Ignoring...`);
    if (formatted.length === 0) context.print('All of the log directories are already formatted.');
    const isVoter = args.standalone || args.initialControllers !== undefined;
    const metadataKind = isVoter ? 'dynamic metadata voter directory' : 'metadata directory';
    for (const directory of formatted) {
      const kind = directory === config.metadataLogDir ? metadataKind : 'data directory';
      context.print(`Formatting ${kind} ${directory} with metadata.version ${metadataVersion}.`);
    }
    return 0;
  },
});

const info = command({
  usage: 'info',
  summary: 'say what is in the directories of a node',
  options: { config: CONFIG_OPTION },
  run: async (context, { config }) => printInfo(context, config),
});

const uuid = command({
  usage: 'random-uuid',
  summary: 'print a new UUID, for the id of a cluster',
  options: {},
  async run(context) {
    context.print(randomUuid(size => context.runtime.random.bytes(size)));
    return 0;
  },
});

const mapping = command({
  usage: 'version-mapping',
  summary: 'print the levels of features that come with a release',
  options: {
    'release-version': { alias: 'r', type: 'string', describe: 'As 4.1-IV0; the newest if left out' },
  },
  async run(context, { releaseVersion }) {
    const { versionMapping } = await import('../../../nodes/format/feature-levels.ts');
    for (const line of versionMapping(releaseVersion)) context.print(line);
    return 0;
  },
});

const dependencies = command({
  usage: 'feature-dependencies',
  summary: 'print the dependencies of feature levels',
  options: {
    feature: {
      alias: 'f',
      type: 'string',
      array: true,
      nargs: 1,
      demandOption: true,
      describe: 'feature=level; any number of times',
    },
  },
  async run(context, { feature }) {
    const { featureDependencies } = await import('../../../nodes/format/feature-levels.ts');
    for (const line of feature.flatMap(featureDependencies)) context.print(line);
    return 0;
  },
});

/** The commands of `kafka-storage.sh`, with its flags. */
export const STORAGE_COMMANDS: readonly Command[] = [format, info, uuid, mapping, dependencies];

function parseFeatures(texts: readonly string[]): Map<string, number> {
  const features = new Map<string, number>();
  for (const text of texts) {
    const [, name, level] = /^([^=]+)=(\d{1,5})$/.exec(text) ?? [];
    if (name === undefined) throw new ToolError(`--feature ${text}: it must be feature=level`);
    if (features.has(name)) throw new ToolError(`--feature: ${name} is given twice`);
    features.set(name, Number(level));
  }
  return features;
}

function initialVoters(args: {
  standalone: boolean;
  noInitialControllers: boolean;
  initialControllers: string | undefined;
}): InitialVoters {
  const given = [args.standalone, args.noInitialControllers, args.initialControllers !== undefined].filter(
    Boolean,
  );
  if (given.length > 1) {
    throw new ToolError('give only one of --standalone, --no-initial-controllers and --initial-controllers');
  }
  if (args.standalone) return { kind: 'standalone' };
  if (args.noInitialControllers) return { kind: 'none' };
  if (args.initialControllers === undefined) return { kind: 'fixed' };
  return { kind: 'listed', voters: parseListedVoters(args.initialControllers) };
}

function printInfo(context: ToolContext, path: string): number {
  const config = loadKeys(context, STORAGE_KEYS, path);
  const directories = directoriesOf(config).sort();
  const found: string[] = [];
  const problems: string[] = [];
  let first: { text: string; clusterId: string } | undefined;
  for (const directory of directories) {
    try {
      const stat = context.runtime.disk.statSync(directory);
      if (stat?.isDirectory !== true) {
        problems.push(stat === undefined ? `${directory} does not exist` : `${directory} is not a directory`);
        continue;
      }
      found.push(directory);
      const properties = readMetaProperties(context.runtime.disk, directory);
      if (properties === undefined) {
        problems.push(`${directory} is not formatted.`);
        continue;
      }
      const { clusterId, directoryId, nodeId } = properties;
      const directoryText = directoryId === undefined ? '' : `directory.id=${directoryId}, `;
      const text = `{cluster.id=${clusterId}, ${directoryText}node.id=${nodeId}, version=1}`;
      first ??= { text, clusterId };
      if (clusterId !== first.clusterId) problems.push(`${directory} is of another cluster, ${clusterId}`);
      if (nodeId !== config.nodeId)
        problems.push(`${directory} is of node ${nodeId}, not of ${config.nodeId}`);
    } catch (error) {
      if (!(error instanceof MetaPropertiesError) && !isDiskError(error)) throw error;
      problems.push(error.message);
    }
  }
  printSection(context, found.length === 1 ? 'Found log directory:' : 'Found log directories:', found);
  if (first !== undefined) context.print(`Found metadata: ${first.text}\n`);
  printSection(context, problems.length === 1 ? 'Found problem:' : 'Found problems:', problems);
  return problems.length === 0 ? 0 : 1;
}

function printSection(context: ToolContext, title: string, lines: readonly string[]): void {
  if (lines.length > 0) context.print([title, ...lines.map(line => `  ${line}`), ''].join('\n'));
}

/** Turns the expected failures of formatting into a {@link ToolError}. */
function attempt<T>(action: () => T): T {
  try {
    return action();
  } catch (error) {
    if (error instanceof FormatError || error instanceof MetaPropertiesError)
      throw new ToolError(error.message);
    throw error instanceof LockedError ? inUseError(error) : error;
  }
}
