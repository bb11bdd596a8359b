import { dirname, resolve } from 'node:path';
import type { Decoders } from '../../../decoding/decoders.ts';
import type { SchemaRegistry } from '../../../decoding/schema-registry.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

/** The options that say where schemas come from. */
export const DECODER_OPTIONS = {
  'decoder-config': {
    type: 'string',
    describe: 'Properties file with the schema registry, its login, schema files and the formats of topics',
  },
  'schema-registry': { type: 'string', describe: 'URL of a schema registry' },
  schema: {
    type: 'string',
    array: true,
    nargs: 1,
    describe: 'An .avsc or .proto file, or a folder with such files; may be repeated',
  },
} as const;

/** The options of commands that read a topic in one format. */
export const FORMAT_OPTIONS = {
  'key-format': { type: 'string', describe: 'As --value-format, for keys' },
  'value-format': {
    type: 'string',
    describe:
      'auto, text, json, hex, int16, int32, int64, float, double, uuid, protobuf, avro:NAME or protobuf:NAME',
  },
} as const;

/** The values of {@link DECODER_OPTIONS}. */
export interface DecoderArguments {
  readonly decoderConfig?: string | undefined;
  readonly schemaRegistry?: string | undefined;
  readonly schema?: readonly string[] | undefined;
}

/** Rejects with {@link ToolError} if a file or a setting is wrong. */
export async function loadDecoders(context: ToolContext, args: DecoderArguments): Promise<Decoders> {
  const { decodersOf } = await import('../../../decoding/decoder-settings.ts');
  const { properties, origin } = await readSettings(context, args);
  const paths = (args.schema ?? []).map(path => resolve(context.workingDirectory, path));
  return decodersOf(context.runtime, properties, origin, paths);
}

/** The registry that the options name, or else the one at `defaultUrl`. Rejects as {@link loadDecoders} does. */
export async function loadRegistry(
  context: ToolContext,
  args: DecoderArguments,
  defaultUrl: string,
): Promise<SchemaRegistry> {
  const { registryOf, REGISTRY_URL_KEY } = await import('../../../decoding/decoder-settings.ts');
  const { properties, origin } = await readSettings(context, args);
  const registry = registryOf(
    context.runtime,
    new Map([[REGISTRY_URL_KEY, defaultUrl], ...properties]),
    origin,
  );
  if (registry === undefined)
    throw new ToolError(
      `The address of the schema registry is empty. Write it as ${defaultUrl || `${REGISTRY_URL_KEY}=URL`}`,
    );
  return registry;
}

async function readSettings(context: ToolContext, { decoderConfig, schemaRegistry }: DecoderArguments) {
  const { REGISTRY_URL_KEY } = await import('../../../decoding/decoder-settings.ts');
  const { workingDirectory } = context;
  let properties = new Map<string, string>();
  if (decoderConfig !== undefined) {
    const { readPropertiesFile } = await import('../../../nodes/configuration-files.ts');
    const { entries, problems } = readPropertiesFile(context, decoderConfig);
    if (problems[0] !== undefined)
      throw new ToolError(`${decoderConfig}:${problems[0].line}: ${problems[0].message}`);
    const { resolvedProperties } = await import('../../frame/command-config.ts');
    const written = new Map(entries.map(({ key, value }) => [key, value.trim()]));
    const isNeeded = (key: string): boolean => /^(schema\.registry|basic\.auth|bearer\.auth)\./.test(key);
    properties = resolvedProperties(context, decoderConfig, written, isNeeded);
  }
  if (schemaRegistry !== undefined) properties.set(REGISTRY_URL_KEY, schemaRegistry);
  const directory =
    decoderConfig === undefined ? workingDirectory : dirname(resolve(workingDirectory, decoderConfig));
  return { properties, origin: { name: decoderConfig ?? 'the options', directory } };
}
