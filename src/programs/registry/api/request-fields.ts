import {
  isCount,
  isFields,
  type JsonFields,
  metadataOf,
  referencesOf,
} from '../../../common/schemas/topic/schema-content.ts';
import { ALL_CONTEXTS } from '../../../common/schemas/topic/store-look-ups.ts';
import { contextOf, qualified, withoutContext } from '../../../common/schemas/topic/subject-names.ts';
import { Codes, RegistryError } from '../registry-error.ts';
import type { SchemaRequest } from '../subjects/look-up.ts';
import { pacer } from '../subjects/schema-parsing.ts';
import { LEVELS } from '../subjects/subject-settings.ts';
import type { Call } from './call.ts';

export const SUBJECT_CHARACTERS_MAX = 1_000;
const CONTEXT = /^\.[\w.-]{0,127}$/;

/** The settings of a configuration, with a function that returns `undefined` for a wrong value. */
const SETTINGS = new Map<string, (value: unknown) => unknown>([
  ...['alias', 'aliasForDeks', 'compatibilityGroup', 'compatibilityPolicy'].map(
    name => [name, textOf] as const,
  ),
  ...['normalize', 'validateFields', 'validateNewSchemas', 'validateRules'].map(
    name => [name, booleanOf] as const,
  ),
  ...['defaultMetadata', 'overrideMetadata'].map(name => [name, metadataOf] as const),
  ...['defaultRuleSet', 'overrideRuleSet'].map(name => [name, fieldsOf] as const),
]);

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}

function booleanOf(value: unknown): boolean | undefined {
  return ['true', 'false'].includes(String(value)) ? String(value) === 'true' : undefined;
}

function fieldsOf(value: unknown): JsonFields | undefined {
  return isFields(value) ? value : undefined;
}

/** Clients send 0 or -1 for an id that they do not set. */
function numberOf(value: unknown): number | undefined {
  const number = typeof value === 'string' ? Number(value) : value;
  return number === -1 || isCount(number) ? number : undefined;
}

/** A field that is missing or `null` is `undefined`. */
function field<Value>(
  body: JsonFields,
  name: string,
  read: (value: unknown) => Value | undefined,
): Value | undefined {
  const given = body[name] ?? undefined;
  const value = given === undefined ? undefined : read(given);
  if (given !== undefined && value === undefined)
    throw new RegistryError(Codes.BAD_REQUEST, `The field '${name}' has the wrong type, or is out of range.`);
  return value;
}

export function schemaRequestOf(call: Call, subject = call.subject): SchemaRequest {
  const { body } = call;
  const schema = field(body, 'schema', textOf) ?? '';
  if (schema.trim() === '')
    throw new RegistryError(
      Codes.INVALID_SCHEMA,
      "The body needs the field 'schema', with the schema as a string.",
    );
  if (/\p{Cs}/u.test(schema))
    throw new RegistryError(Codes.INVALID_SCHEMA, 'Invalid schema: it has half of a surrogate pair.');
  const id = field(body, 'id', numberOf) ?? 0;
  return {
    subject,
    content: {
      schemaType: field(body, 'schemaType', textOf) || 'AVRO',
      schema,
      references: field(body, 'references', referencesOf) ?? [],
      metadata: field(body, 'metadata', metadataOf),
      ruleSet: field(body, 'ruleSet', fieldsOf),
    },
    id: id > 0 ? id : undefined,
    version: field(body, 'version', numberOf) || undefined,
    normalizes: call.flag('normalize'),
    pace: pacer(call.runtime),
  };
}

/** The settings that a body names, under their stored names. `null` removes one. */
export function configChangesOf(body: JsonFields): JsonFields {
  const given = [...SETTINGS].filter(([name]) => body[name] !== undefined);
  const changes = Object.fromEntries(given.map(([name, read]) => [name, field(body, name, read) ?? null]));
  if (body['compatibility'] === undefined) return changes;
  const level = field(body, 'compatibility', textOf)?.toUpperCase() ?? null;
  if (level === null || LEVELS.includes(level)) return { ...changes, compatibilityLevel: level };
  throw new RegistryError(Codes.INVALID_LEVEL, `The compatibility must be one of ${LEVELS.join(', ')}.`);
}

/** Checks a name before it is stored. Only settings can be for a whole context. */
export function checkName(scope: string, isSetting: boolean): void {
  const name = withoutContext(scope);
  const problem = [
    [['__GLOBAL', '__EMPTY'].includes(name) || name.startsWith(':*:'), 'This name is reserved.'],
    [name === '' && !isSetting, 'The subject needs a name.'],
    [
      name !== '' && qualified('', contextOf(scope)) === ALL_CONTEXTS,
      `The context ${ALL_CONTEXTS} has only settings.`,
    ],
    [withoutContext(name) !== name, 'The subject names two contexts.'],
    [name.length > SUBJECT_CHARACTERS_MAX, `A subject has at most ${SUBJECT_CHARACTERS_MAX} characters.`],
    [!CONTEXT.test(contextOf(scope)), 'A context has at most 128 letters, digits and . _ -.'],
  ].find(([isWrong]) => isWrong);
  if (problem !== undefined) throw new RegistryError(Codes.INVALID_SUBJECT, String(problem[1]));
}
