import {
  type ConnectionSecurity,
  parseConnectionSecurity,
} from '../../../common/client/connection/connection-security.ts';
import { readableEntries } from '../../../common/config/properties/properties-file.ts';
import { readPropertiesFile } from '../../nodes/configuration-files.ts';
import { type ToolContext, ToolError } from './tool-context.ts';

/** Reads a properties file of Kafka's clients. Throws {@link ToolError}. */
export function readClientProperties(context: ToolContext, path: string): Map<string, string> {
  return new Map(
    readableEntries(readPropertiesFile(context, path)).map(({ key, value }) => [key, value.trim()]),
  );
}

/** The settings for connections among the properties of a client. `path` names them in errors. */
export function connectionSecurity(
  context: ToolContext,
  path: string,
  properties: ReadonlyMap<string, string>,
): ConnectionSecurity {
  const origin = { name: path, directory: context.workingDirectory, environment: context.environment };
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
