import {
  type ConnectionSecurity,
  parseConnectionSecurity,
} from '../../../common/client/connection/connection-security.ts';
import { resolveClientReferences } from '../../../common/config/properties/client-references.ts';
import { readableEntries } from '../../../common/config/properties/properties-file.ts';
import { readPropertiesFile, surroundingsOf } from '../../nodes/configuration-files.ts';
import { type ToolContext, ToolError } from './tool-context.ts';

/** Reads a properties file, and leaves its references as they are. Throws {@link ToolError}. */
export function readProperties(context: ToolContext, path: string): Map<string, string> {
  return new Map(
    readableEntries(readPropertiesFile(context, path)).map(({ key, value }) => [key, value.trim()]),
  );
}

/** The properties of a client with their references resolved. `path` names them in errors. Throws {@link ToolError}. */
export function resolvedProperties(
  context: ToolContext,
  path: string,
  properties: ReadonlyMap<string, string>,
  isNeeded?: (key: string) => boolean,
): Map<string, string> {
  const { machine, workingDirectory } = surroundingsOf(context);
  const resolved = resolveClientReferences(properties, machine!, workingDirectory, isNeeded);
  if (!resolved.ok) throw new ToolError(`${path}: ${resolved.problem}`);
  return resolved.value;
}

/**
 * The settings for connections among the resolved properties of a client. `path` names them in errors. A server leaves
 * `isCommand` out, and tries a refused login again after a pause.
 */
export function connectionSecurity(
  context: ToolContext,
  path: string,
  properties: ReadonlyMap<string, string>,
  { isCommand = false } = {},
): ConnectionSecurity {
  const { workingDirectory: directory, environment } = context;
  const origin = { name: path, directory, environment, isCommand };
  const parsed = parseConnectionSecurity(context.runtime, properties, origin);
  if (!parsed.ok) throw new ToolError(parsed.problem);
  return parsed.value;
}

/** The keys among the properties of a client that do not concern connections with the given `security`. */
export function unusedByConnections(
  properties: ReadonlyMap<string, string>,
  { tls, sasl }: ConnectionSecurity,
): string[] {
  return [...properties.keys()].filter(key => {
    if (key.startsWith('sasl.')) return sasl === undefined;
    if (key.startsWith('ssl.')) return tls === undefined;
    // Most files set `bootstrap.servers`. The command line overrides it, as in Kafka's tools.
    return key !== 'security.protocol' && key !== 'bootstrap.servers';
  });
}
