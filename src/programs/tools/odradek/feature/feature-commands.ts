import { FeatureName } from '../../../../broker/metadata/features.ts';
import { describeFeatures, FeatureChange, updateFeatures } from '../../../../common/client/admin/features.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, toolErrorOf, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { keyValues } from '../../frame/key-values.ts';
import { levelsOf, releaseNamed } from '../../../nodes/format/feature-levels.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { ToolError } from '../../frame/tool-context.ts';

const { KRAFT_VERSION } = FeatureName;

const list = command({
  usage: 'list',
  summary: 'show the features of the cluster and their levels',
  options: READ_OPTIONS,
  async run(context, args) {
    const { features, epoch } = await withCluster(context, args, client => describeFeatures(client));
    if (args.json) printJson(context, { epoch, features });
    else {
      printTable(
        context,
        ['feature', 'level', 'possible'],
        features.map(({ name, level, min, max }) => [name, level, `${min} to ${max}`]),
      );
    }
    return 0;
  },
});

const set = command({
  usage: 'set [levels..]',
  summary: 'change levels of features: odradek feature set metadata.version=30',
  positionals: {
    levels: { type: 'string', array: true, describe: 'feature=level; 0 turns one off' },
  },
  options: {
    ...ADMIN_OPTIONS,
    release: {
      type: 'string',
      describe: 'Raise all features but kraft.version to the levels of a release of Kafka, as 4.4',
    },
    'dry-run': { type: 'boolean', default: false, describe: 'Validate the change without applying it' },
    unsafe: { type: 'boolean', default: false, describe: 'Lower a level even if metadata is lost by it' },
  },
  async run(context, args) {
    const wanted = levelsWanted(args.levels ?? [], args.release);
    const { levels, staysStatic } = await withCluster(context, args, async client => {
      const now = new Map((await describeFeatures(client)).features.map(({ name, level }) => [name, level]));
      const levels = args.release === undefined ? wanted : higherThan(now, wanted);
      // Dynamic voters need other runbooks and cannot be undone, so a release never brings them.
      const staysStatic = args.release !== undefined && levels.delete(KRAFT_VERSION);
      if (levels.size === 0) return { levels, staysStatic };
      const isLowered = [...levels].some(([name, level]) => level < (now.get(name) ?? 0));
      const down = args.unsafe ? FeatureChange.UNSAFE_DOWNGRADE : FeatureChange.SAFE_DOWNGRADE;
      const change = isLowered ? down : FeatureChange.UPGRADE;
      const results = await updateFeatures(client, levels, change, { validateOnly: args.dryRun });
      for (const error of results.values()) if (error !== undefined) throw toolErrorOf(error);
      return { levels, staysStatic };
    });
    if (levels.size === 0) {
      const but = staysStatic ? ` but ${KRAFT_VERSION}` : '';
      context.print(`All features${but} have at least the levels of ${args.release}`);
    }
    for (const [name, level] of levels) {
      context.print(`${name} ${args.dryRun ? 'can be' : 'is'} ${level}`);
    }
    if (staysStatic) {
      const convert = suggestFor(args)('odradek feature set', [`${KRAFT_VERSION}=1`]);
      context.print(
        `${KRAFT_VERSION} stays 0, so the voters stay static. To make them dynamic, which cannot be undone, ` +
          `see OPERATIONS.md and run: ${convert}`,
      );
    }
    return 0;
  },
});

/** Returns the levels from `feature=level` words, or all levels of a release. */
function levelsWanted(words: readonly string[], release: string | undefined): Map<string, number> {
  if (words.length > 0 === (release !== undefined)) {
    throw new ToolError('feature set: say which levels, as metadata.version=30, or a --release');
  }
  if (release !== undefined) return levelsOf(releaseNamed(release));
  return new Map(
    Array.from(keyValues('feature set', words), ([name, text]) => {
      if (!/^\d{1,5}$/.test(text)) throw new ToolError(`${name}: '${text}' is no level`);
      return [name, Number(text)];
    }),
  );
}

function higherThan(
  now: ReadonlyMap<string, number>,
  levels: ReadonlyMap<string, number>,
): Map<string, number> {
  return new Map([...levels].filter(([name, level]) => level > (now.get(name) ?? 0)));
}

export const FEATURE_COMMANDS: readonly Command[] = [list, set];
