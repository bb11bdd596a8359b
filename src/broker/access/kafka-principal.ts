import { ByteReader } from '../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../common/base/bytes/byte-writer.ts';
import { codecOf } from '../../common/protocol/codec.ts';
import { DefaultPrincipalData } from '../../common/protocol/records/data.ts';
import { array, f, message } from '../../common/protocol/schema.ts';

/** Kafka's principal with two tagged fields, which Apache Kafka's controllers skip. */
export const PrincipalData = message(
  'DefaultPrincipalData',
  { kind: 'data', versions: '0', flexible: '0+' },
  {
    ...DefaultPrincipalData.fields,
    groups: f(array('string'), '0+', { tag: 10_000, tagged: '0+' }),
    neededKey: f('string', '0+', { tag: 10_001, tagged: '0+' }),
  },
);

/** The parts of a principal in the form `Type:name`. The name may contain colons. */
export function principalParts(principal: string): { readonly type: string; readonly name: string } {
  const colon = principal.indexOf(':');
  return { type: principal.slice(0, colon), name: principal.slice(colon + 1) };
}

/** The sender of a forwarded request. */
export interface ForwardedPrincipal {
  readonly principal: string;
  readonly groups?: readonly string[] | undefined;
  /** Whether the client has logged in with a delegation token. */
  readonly isTokenAuthenticated?: boolean | undefined;
  /** The key of the broker's authorizer that the controller must have too. */
  readonly neededKey?: string | undefined;
}

/**
 * Serializes a principal as Kafka's default principal builder does for forwarded requests: the version of
 * `DefaultPrincipalData` (int16), then its fields.
 */
export function serializePrincipal(
  { principal, groups = [], isTokenAuthenticated }: Omit<ForwardedPrincipal, 'neededKey'>,
  neededKey = '',
): Buffer {
  const version = PrincipalData.maxVersion;
  const writer = new ByteWriter();
  writer.int16(version);
  codecOf(PrincipalData, version).encode(writer, {
    ...principalParts(principal),
    tokenAuthenticated: isTokenAuthenticated === true,
    groups,
    neededKey,
  });
  return Buffer.concat(writer.chunks());
}

/**
 * Reads a principal from {@link serializePrincipal}. Throws `MalformedError`, or `RangeError` for an unknown version.
 */
export function deserializePrincipal(bytes: Buffer): ForwardedPrincipal {
  const reader = new ByteReader(bytes);
  const { type, name, tokenAuthenticated, groups, neededKey } = codecOf(PrincipalData, reader.int16()).decode(
    reader,
  );
  const sender = {
    principal: `${type}:${name}`,
    isTokenAuthenticated: tokenAuthenticated,
    neededKey: neededKey || undefined,
  };
  return groups.length === 0 ? sender : { ...sender, groups: Object.freeze(groups) };
}
