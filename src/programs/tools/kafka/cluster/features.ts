import { FeatureName } from '../../../../broker/metadata/features.ts';
import { metadataVersionOf } from '../../../../broker/metadata/metadata-version.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { nodeAddress } from '../../../../common/client/cluster/cluster-nodes.ts';
import { describeFeatures, FeatureChange, updateFeatures } from '../../../../common/client/admin/features.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type CommandTool, kafkaCommand } from '../common/command-tool.ts';
import { NODE_OPTIONS, nodeConnectionOf } from '../common/common-options.ts';
import {
  featureDependencies,
  levelsOf,
  parseLevel,
  releaseNamed,
  versionMapping,
} from '../../../nodes/format/feature-levels.ts';
import { reasonOf } from '../common/kafka-tool.ts';
import type { ParsedOptions } from '../common/option-parser.ts';

const describe = kafkaCommand({
  about: 'Show the features of the cluster and their levels',
  shared: NODE_OPTIONS,
  options: { 'node-id': { argument: 'id', describe: 'The node to ask; any if left out.' } },
  async run(context, options) {
    const id = options.integer('node-id');
    const { features, epoch } = await withClient(context, nodeConnectionOf(options), async client => {
      const from = id === undefined ? undefined : await nodeAddress(client, id);
      if (id !== undefined && from === undefined) throw new ToolError(`there is no node ${id}`);
      return describeFeatures(client, from);
    });
    for (const { name, min, max, level } of features) {
      const cells = [
        ['Feature', name, 40],
        ['SupportedMinVersion', levelText(name, min), 15],
        ['SupportedMaxVersion', levelText(name, max), 15],
        ['FinalizedVersionLevel', levelText(name, level), 15],
        ['Epoch', epoch < 0 ? '-' : String(epoch), 0],
      ] as const;
      context.print(cells.map(([title, text, width]) => `${title}: ${text.padEnd(width)}`).join('  '));
    }
    return 0;
  },
});

function levelText(feature: string, level: number): string {
  if (feature !== FeatureName.METADATA_VERSION) return String(level);
  return metadataVersionOf(level)?.name ?? `UNKNOWN ${level}`;
}

const FEATURE = {
  argument: 'feature=level',
  describe: 'A feature and its new level. May be repeated.',
} as const;
const DRY_RUN = { describe: 'Validate the change without applying it.' } as const;
const UNSAFE = { describe: 'Even if metadata is lost by it.' } as const;
const CHANGE_OPTIONS = {
  'release-version': { argument: 'release', describe: 'All features as in this release, as 4.1-IV0.' },
  metadata: { argument: 'release', describe: 'The old way to give the level of metadata.version.' },
  feature: FEATURE,
  'dry-run': DRY_RUN,
} as const;

const upgrade = kafkaCommand({
  about: 'Raise the levels of features',
  shared: NODE_OPTIONS,
  options: CHANGE_OPTIONS,
  run: (context, options) =>
    change(
      context,
      options,
      'upgrade',
      levelsWanted(context, options, true),
      FeatureChange.UPGRADE,
      options.has('release-version'),
    ),
});

const downgrade = kafkaCommand({
  about: 'Lower the levels of features',
  shared: NODE_OPTIONS,
  options: { ...CHANGE_OPTIONS, unsafe: UNSAFE },
  run: (context, options) =>
    change(context, options, 'downgrade', levelsWanted(context, options, false), downgradeOf(options)),
});

const disable = kafkaCommand({
  about: 'Turn features off',
  shared: NODE_OPTIONS,
  options: {
    feature: { argument: 'feature', describe: 'A feature. May be repeated.' },
    unsafe: UNSAFE,
    'dry-run': DRY_RUN,
  },
  run(context, options) {
    const levels = once(options.values('feature').map(name => [name, 0]));
    return change(context, options, 'disable', levels, downgradeOf(options));
  },
});

function downgradeOf(options: ParsedOptions<'unsafe'>): FeatureChange {
  return options.has('unsafe') ? FeatureChange.UNSAFE_DOWNGRADE : FeatureChange.SAFE_DOWNGRADE;
}

function once(levels: readonly (readonly [string, number])[]): Map<string, number> {
  const map = new Map<string, number>();
  for (const [name, level] of levels) {
    if (map.has(name)) throw new ToolError(`Feature ${name} was specified more than once.`);
    map.set(name, level);
  }
  return map;
}

function levelsWanted(
  context: ToolContext,
  options: ParsedOptions<keyof typeof CHANGE_OPTIONS>,
  isUpgrade: boolean,
): Map<string, number> {
  const release = options.value('release-version');
  const metadata = options.value('metadata');
  if (release !== undefined) {
    if (metadata !== undefined || options.has('feature')) {
      throw new ToolError('Can not specify `release-version` with other feature flags.');
    }
    const levels = levelsOf(releaseNamed(release));
    // An upgrade to level 0 would be refused, so leave such features out.
    return new Map([...levels].filter(([, level]) => !isUpgrade || level > 0));
  }
  const levels: [string, number][] = [];
  if (metadata !== undefined) {
    context.print(' `metadata` flag is deprecated and may be removed in a future release.');
    levels.push([FeatureName.METADATA_VERSION, releaseNamed(metadata).level]);
  }
  return once([...levels, ...options.values('feature').map(parseLevel)]);
}

async function change(
  context: ToolContext,
  options: ParsedOptions<keyof typeof NODE_OPTIONS | 'dry-run'>,
  verb: 'upgrade' | 'downgrade' | 'disable',
  levels: ReadonlyMap<string, number>,
  kind: FeatureChange,
  isRelease = false,
): Promise<number> {
  if (levels.size === 0) throw new ToolError(`You must specify at least one feature to ${verb}`);
  const isDry = options.has('dry-run');
  const results = await withClient(context, nodeConnectionOf(options), async client => {
    const converts = isRelease && (await makesVotersDynamic(client, levels));
    const results = await updateFeatures(client, levels, kind, { validateOnly: isDry });
    if (converts && results.get(FeatureName.KRAFT_VERSION) === undefined)
      context.complain(conversionWarning(isDry));
    return results;
  });
  let failures = 0;
  for (const [name, error] of results) {
    const level = levels.get(name);
    if (error === undefined) {
      const done = verb === 'disable' ? 'disabled.' : `${verb}d to ${level}.`;
      context.print(`${name} ${isDry ? 'can be' : 'was'} ${done}`);
    } else {
      failures++;
      const what = verb === 'disable' ? `disable ${name}` : `${verb} ${name} to ${level}`;
      context.print(`${isDry ? 'Can not' : 'Could not'} ${what}. ${reasonOf(error)}`);
    }
  }
  if (failures === 0) return 0;
  throw new ToolError(`${failures} out of ${levels.size} operation(s) failed.`);
}

async function makesVotersDynamic(
  client: ClusterClient,
  levels: ReadonlyMap<string, number>,
): Promise<boolean> {
  if (!levels.has(FeatureName.KRAFT_VERSION)) return false;
  const { features } = await describeFeatures(client);
  return features.some(({ name, level }) => name === FeatureName.KRAFT_VERSION && level === 0);
}

/** In Apache Kafka's tool a release includes `kraft.version`, and its manual converts the voters that way. */
function conversionWarning(isDry: boolean): string {
  return isDry
    ? "Warning: this would make the static voters dynamic, for good. 'odradek feature set --release' leaves them static."
    : "Warning: the voters were static, and are dynamic now. After a controller's disk is replaced, it votes only " +
        "once you run 'odradek quorum add'. See OPERATIONS.md.";
}

/** The subcommands that print the feature levels of a release, without asking a cluster. */
export const VERSION_COMMANDS = {
  'version-mapping': kafkaCommand({
    about: 'Print the levels of features that come with a release',
    options: { 'release-version': { argument: 'release', describe: 'As 4.1-IV0; the newest if left out.' } },
    async run(context, options) {
      for (const line of versionMapping(options.value('release-version'))) context.print(line);
      return 0;
    },
  }),
  'feature-dependencies': kafkaCommand({
    about: 'Print what levels of features need',
    options: { feature: { ...FEATURE, isRequired: true } },
    async run(context, options) {
      for (const line of options.values('feature').flatMap(featureDependencies)) context.print(line);
      return 0;
    },
  }),
} as const;

/** `kafka-features.sh` */
export const featuresTool: CommandTool = {
  name: 'kafka-features',
  about: 'Shows and changes the levels of features',
  options: NODE_OPTIONS,
  oneOf: ['bootstrap-server', 'bootstrap-controller'],
  commands: { describe, upgrade, downgrade, disable, ...VERSION_COMMANDS },
};
