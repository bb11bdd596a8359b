import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { BROKER_KEYS } from '../../src/config/broker-keys.ts';
import type { KeyStatus } from '../../src/config/key-definition.ts';
import { TOPIC_KEYS } from '../../src/config/topic-keys.ts';
import type { ServedApi } from '../../src/server/handlers/served-api.ts';
import { brokerHandlers, controllerHandlers, ownHandlers } from '../../src/server/handlers/index.ts';
import { projectRoot } from '../support/project.ts';
import { runCommand } from '../support/run-command.ts';

/** What programs, scripts and configurations of users can name. */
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

/** The surface of this version, from the code and from what the program says of itself. */
export async function currentSurface(): Promise<Surface> {
  const entry = pathToFileURL(join(projectRoot, 'dist/cluster/create-cluster.js')).href;
  const exported = (await import(entry)) as object;
  return {
    exports: Object.keys(exported).sort(),
    scripts: readdirSync(join(projectRoot, 'bin'))
      .filter(name => name.endsWith('.sh'))
      .sort(),
    commands: Object.fromEntries(await commands()),
    brokerKeys: Object.fromEntries([...BROKER_KEYS.values()].map(({ name, status }) => [name, status.kind])),
    topicKeys: [...TOPIC_KEYS.keys()],
    brokerApis: versionsOf([...brokerHandlers, ...ownHandlers]),
    controllerApis: versionsOf(controllerHandlers),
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
async function commands(): Promise<[string, string[]][]> {
  const script = join(projectRoot, 'test/released/list-commands.mjs');
  const env = { ...process.env, NO_COLOR: '1' };
  return JSON.parse((await runCommand(process.execPath, [script], { env, timeoutMs: 50_000 })).stdout);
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
