import { ToolError } from '../../../common/base/tool-error.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { FORMAT_ARGUMENTS_FILE, parseFormatArguments } from '../format/format-arguments.ts';
import { CONFIGURATION_FILE } from '../layout.ts';
import { type NodeContext, readTextFile } from '../node-context.ts';

/*
 * A bundle is stored as JSON, and holds secrets:
 *
 *   { odradekBundle: FORMAT, createdMs, host, revisions: [...], files: { NAME: { base64 } } }
 *
 * Earlier releases stored a text file as a string, and gave a bundle of only such files the format 1.
 */

export const BUNDLE_SUFFIX = '.bundle';
const LATEST_FORMAT = 2;

/** All that one machine needs of a secured directory. */
export interface Bundle {
  /** The time at which the bundle was made, in ms since the epoch. */
  readonly createdMs: number;
  /** The name of the machine. Bundles of 0.1.0 lack it. */
  readonly host: string | undefined;
  /** The ids of the contents that the folder has had for this node, ending with this one. Empty if made by 0.1.0. */
  readonly revisions: readonly string[];
  /** In a machine's own copy: the names of the files that earlier bundles have left there. */
  readonly left?: readonly string[];
  /** The content of each file, by its name on the machine. */
  readonly files: ReadonlyMap<string, Buffer>;
}

/** The host names that a node advertises, beginning with the first one for clients. */
export function advertisedHostsOf(config: KafkaConfig): string[] {
  return [...config.advertisedListeners, ...config.advertisedControllerListeners].map(({ host }) => host);
}

export function clusterIdOf({ files }: Bundle): string | undefined {
  return parseFormatArguments(files.get(FORMAT_ARGUMENTS_FILE)!.toString().split(/\r?\n/)).clusterId;
}

export function isBundledName(name: string): boolean {
  return /^\w[\w.-]{0,99}$/.test(name) && !name.endsWith(BUNDLE_SUFFIX);
}

export function bundleText({ files, ...rest }: Bundle): string {
  const stored = [...files].map(([name, bytes]) => [name, { base64: bytes.toString('base64') }]);
  const content = { odradekBundle: LATEST_FORMAT, ...rest, files: Object.fromEntries(stored) };
  return `${JSON.stringify(content, null, 2)}\n`;
}

/** Throws {@link ToolError} if the file is not a whole bundle. */
export function readBundle(context: NodeContext, path: string): Bundle {
  const text = readTextFile(context, path);
  const refusal = new ToolError(
    `${path} is not a bundle, or was not copied completely. Copy it again from the folder of 'odradek cluster init'`,
  );
  let content: Partial<Record<keyof Bundle | 'odradekBundle', unknown>> | null;
  try {
    content = JSON.parse(text);
  } catch {
    throw refusal;
  }
  const { odradekBundle: format, createdMs, host, revisions = [], left = [], files: stored } = content ?? {};
  if (typeof format === 'number' && format > LATEST_FORMAT)
    throw new ToolError(`${path} was made by a newer version of Odradek. Install that version here first`);
  const files = new Map<string, Buffer>();
  for (const [name, each] of Object.entries<string | { base64?: unknown } | null>({
    ...(stored as object),
  })) {
    if (!isBundledName(name)) throw refusal;
    if (typeof each === 'string') files.set(name, Buffer.from(each));
    else if (typeof each?.base64 === 'string') files.set(name, Buffer.from(each.base64, 'base64'));
    else throw refusal;
  }
  const isWhole = files.has(CONFIGURATION_FILE) && files.has(FORMAT_ARGUMENTS_FILE);
  if ((format !== 1 && format !== 2) || typeof createdMs !== 'number' || !isWhole) throw refusal;
  if ((host !== undefined && typeof host !== 'string') || !Array.isArray(revisions)) throw refusal;
  if (!Array.isArray(left) || !left.map(String).every(isBundledName)) throw refusal;
  return { createdMs, host, revisions: revisions.map(String), left: left.map(String), files };
}
