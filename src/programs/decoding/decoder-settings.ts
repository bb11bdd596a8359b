import { resolve } from 'node:path';
import { unescape as percentDecoded } from 'node:querystring';
import { ToolError } from '../../common/base/tool-error.ts';
import {
  type PropertiesOrigin,
  parseConnectionSecurity,
} from '../../common/client/connection/connection-security.ts';
import { nearest } from '../../common/config/edit-distance.ts';
import type { Runtime, TlsSettings } from '../../common/runtime/runtime.ts';
import { Decoders, type TopicSettings } from './decoders.ts';
import { readSchemaFiles } from './schema-files.ts';
import { SchemaRegistry } from './schema-registry.ts';

export const REGISTRY_URL_KEY = 'schema.registry.url';
const USER_INFO_KEYS = ['basic.auth.user.info', 'schema.registry.basic.auth.user.info'];
const TOKEN_KEY = 'bearer.auth.token';
const FILES_KEY = 'schema.files';
const TLS_PREFIX = 'schema.registry.ssl.';
const TOPIC_KEY = /^topic\.(.+)\.(key|value)\.(format|subject)$/;
/** Files of Confluent's clients have the two `source` keys. The credentials themselves say what they are. */
const KEYS = [
  REGISTRY_URL_KEY,
  ...USER_INFO_KEYS,
  TOKEN_KEY,
  FILES_KEY,
  'basic.auth.credentials.source',
  'bearer.auth.credentials.source',
];

/**
 * Makes the decoders that `properties` describe; docs/applications/SEARCH.md lists the keys. `morePaths` are absolute paths of
 * further schema files. Nothing is asked of the registry yet. Rejects with `ToolError`.
 */
export async function decodersOf(
  runtime: Runtime,
  properties: ReadonlyMap<string, string>,
  origin: PropertiesOrigin,
  morePaths: readonly string[] = [],
): Promise<Decoders> {
  const topics = new Map<string, TopicSettings>();
  for (const [key, value] of properties) {
    const [, topic, part, setting] = TOPIC_KEY.exec(key) ?? [];
    const field = `${part}${setting === 'format' ? 'Format' : 'Subject'}`;
    if (topic !== undefined) topics.set(topic, { ...topics.get(topic), [field]: value });
    else if (!KEYS.includes(key) && !key.startsWith(TLS_PREFIX)) {
      const meant = nearest(key, KEYS);
      const advice =
        meant === undefined ? 'docs/applications/SEARCH.md lists the keys.' : `Did you mean ${meant}?`;
      throw new ToolError(`${origin.name}: ${key} is not a key of the decoder settings. ${advice}`);
    }
  }
  const paths = listOf(properties.get(FILES_KEY)).map(path => resolve(origin.directory, path));
  return new Decoders({
    registry: registryOf(runtime, properties, origin),
    files: readSchemaFiles(runtime.disk, [...paths, ...morePaths]),
    topics,
  });
}

function listOf(text = ''): string[] {
  return text.split(',').flatMap(each => (each.trim() === '' ? [] : [each.trim()]));
}

/** `undefined` if `properties` name no registry. Throws `ToolError`. */
export function registryOf(
  runtime: Runtime,
  properties: ReadonlyMap<string, string>,
  origin: PropertiesOrigin,
): SchemaRegistry | undefined {
  const urls = listOf(properties.get(REGISTRY_URL_KEY)).map(text => {
    // The text is not quoted, because it may hold a password.
    if (/^https?:\/\//i.test(text) && URL.canParse(text)) return new URL(text);
    throw new ToolError('The address of the schema registry must be a URL, as http://localhost:8081.');
  });
  if (urls.length === 0) return undefined;
  if (runtime.http === undefined) throw new ToolError('This runtime cannot reach a schema registry.');
  const withUser = urls.find(({ username }) => username !== '');
  const userInfo =
    USER_INFO_KEYS.map(key => properties.get(key)).find(Boolean) ??
    (withUser && percentDecoded(`${withUser.username}:${withUser.password}`));
  const token = properties.get(TOKEN_KEY);
  const basic = userInfo === undefined ? undefined : `Basic ${Buffer.from(userInfo).toString('base64')}`;
  return new SchemaRegistry(runtime, runtime.http, {
    urls: urls.map(url => url.origin + url.pathname.replace(/\/$/, '')),
    authorization: token ? `Bearer ${token}` : basic,
    tls: tlsOf(runtime, properties, origin),
  });
}

/** The keys are those of a Kafka client, after the prefix `schema.registry.`. */
function tlsOf(
  runtime: Runtime,
  properties: ReadonlyMap<string, string>,
  origin: PropertiesOrigin,
): TlsSettings | undefined {
  const own = [...properties].flatMap(([key, value]) =>
    key.startsWith(TLS_PREFIX) ? [[`ssl.${key.slice(TLS_PREFIX.length)}`, value] as const] : [],
  );
  if (own.length === 0) return undefined;
  const parsed = parseConnectionSecurity(runtime, new Map([...own, ['security.protocol', 'SSL']]), origin);
  if (!parsed.ok) throw new ToolError(parsed.problem);
  return parsed.value.tls;
}
