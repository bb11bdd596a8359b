import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { KeyStatus } from '../../../src/common/config/keys/key-definition.ts';
import type { ServedApi } from '../../../src/broker/server/network/served-api.ts';
import { buildProgram } from '../built-program.ts';
import { projectRoot } from '../project.ts';
import { runCommand } from '../run-command.ts';

/** The names that users' programs, scripts and configurations rely on. */
export interface Surface {
  /** Values that the package exports. Types are in `released-types.ts`. */
  readonly exports: readonly string[];
  /** The scripts in `bin/`, named as Apache Kafka's. */
  readonly scripts: readonly string[];
  /** The options of each command by its name. */
  readonly commands: Readonly<Record<string, readonly string[]>>;
  readonly brokerKeys: Readonly<Record<string, KeyStatus['kind']>>;
  readonly topicKeys: readonly string[];
  /** `[lowest, highest]` version by the name of the API. */
  readonly brokerApis: Readonly<Record<string, readonly [number, number]>>;
  readonly controllerApis: Readonly<Record<string, readonly [number, number]>>;
}

/** The surface of the built checkout in `root`, from its modules and from its `--help`. */
export async function surfaceOf(root: string): Promise<Surface> {
  if (root === projectRoot) buildProgram();
  /** Older releases have some modules at `olderPath`. */
  const load = (path: string, olderPath = path) => {
    const file = join(root, 'dist', existsSync(join(root, 'dist', path)) ? path : olderPath);
    return import(pathToFileURL(file).href);
  };
  const exported: object = await load('cluster/create-cluster.js');
  const { BROKER_KEYS }: typeof import('../../../src/common/config/keys/broker-keys.ts') = await load(
    'common/config/keys/broker-keys.js',
    'config/broker-keys.js',
  );
  const { TOPIC_KEYS }: typeof import('../../../src/common/config/keys/topic-keys.ts') = await load(
    'common/config/keys/topic-keys.js',
    'config/topic-keys.js',
  );
  // The first release has no APIs of its own.
  const {
    brokerHandlers,
    controllerHandlers,
    ownHandlers = [],
    ownControllerHandlers = [],
  } = await load('broker/server/handlers/index.js', 'server/handlers/index.js');
  return {
    exports: Object.keys(exported).sort(),
    scripts: readdirSync(join(root, 'bin'))
      .filter(name => name.endsWith('.sh'))
      .sort(),
    commands: Object.fromEntries(await commandsOf(root)),
    brokerKeys: Object.fromEntries([...BROKER_KEYS.values()].map(({ name, status }) => [name, status.kind])),
    topicKeys: [...TOPIC_KEYS.keys()],
    brokerApis: versionsOf([...brokerHandlers, ...ownHandlers]),
    controllerApis: versionsOf([...controllerHandlers, ...ownControllerHandlers]),
  };
}

/** An API that only explains why it is refused is not served. */
function versionsOf(apis: readonly ServedApi[]): Record<string, [number, number]> {
  const served = apis.filter(({ refusal }) => refusal === undefined);
  return Object.fromEntries(
    served.map(({ name, minVersion, maxVersion }) => [name, [minVersion, maxVersion]]),
  );
}

/** The commands of the built program with their options. */
async function commandsOf(root: string): Promise<[string, string[]][]> {
  const script = join(projectRoot, 'test/support/surface/list-commands.mjs');
  const env = { ...process.env, NO_COLOR: '1' };
  return JSON.parse((await runCommand(process.execPath, [script, root], { env, timeoutMs: 100_000 })).stdout);
}

const STATUS_RANKS: Readonly<Record<KeyStatus['kind'], number>> = {
  refused: 0,
  'no-effect': 1,
  supported: 2,
};

/** What `after` lacks of `before`, in words. */
export function lossesOf(before: Surface, after: Surface): string[] {
  const missing = (what: string, names: readonly string[], there: readonly string[]) =>
    names.filter(name => !there.includes(name)).map(name => `${what} ${name}`);
  const apis = (listener: string, old: Surface['brokerApis'], now: Surface['brokerApis']) =>
    Object.entries(old).flatMap(([name, [min, max]]) => {
      const served = now[name];
      const isWhole = served !== undefined && served[0] <= min && served[1] >= max;
      return isWhole ? [] : [`${listener} API ${name} ${min}-${max}, now ${served?.join('-') ?? 'none'}`];
    });
  return [
    ...missing('export', before.exports, after.exports),
    ...missing('script', before.scripts, after.scripts),
    ...missing('command', Object.keys(before.commands), Object.keys(after.commands)),
    ...Object.entries(before.commands).flatMap(([command, options]) =>
      missing(`option of '${command}':`, options, after.commands[command] ?? options),
    ),
    ...Object.entries(before.brokerKeys).flatMap(([name, status]) => {
      const now = after.brokerKeys[name];
      const isKept = now !== undefined && STATUS_RANKS[now] >= STATUS_RANKS[status];
      return isKept ? [] : [`broker key ${name} was ${status}, now ${now ?? 'unknown'}`];
    }),
    ...missing('topic key', before.topicKeys, after.topicKeys),
    ...apis('broker', before.brokerApis, after.brokerApis),
    ...apis('controller', before.controllerApis, after.controllerApis),
  ];
}
