import { ByteReader } from '../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../common/base/bytes/byte-writer.ts';
import { codecOf } from '../../common/protocol/codec.ts';
import { DefaultPrincipalData } from '../../common/protocol/records/data.ts';

/** The parts of a principal in the form `Type:name`. The name may contain colons. */
export function principalParts(principal: string): { readonly type: string; readonly name: string } {
  const colon = principal.indexOf(':');
  return { type: principal.slice(0, colon), name: principal.slice(colon + 1) };
}

/** The sender of a forwarded request. */
export interface ForwardedPrincipal {
  readonly principal: string;
  /** Whether the client has logged in with a delegation token. */
  readonly isTokenAuthenticated?: boolean | undefined;
}

/**
 * Serializes a principal as Kafka's default principal builder does for forwarded requests: the version of
 * `DefaultPrincipalData` (int16), then its fields.
 */
export function serializePrincipal({ principal, isTokenAuthenticated }: ForwardedPrincipal): Buffer {
  const version = DefaultPrincipalData.maxVersion;
  const writer = new ByteWriter();
  writer.int16(version);
  codecOf(DefaultPrincipalData, version).encode(writer, {
    ...principalParts(principal),
    tokenAuthenticated: isTokenAuthenticated === true,
  });
  return Buffer.concat(writer.chunks());
}

/**
 * Reads a principal from {@link serializePrincipal}. Throws `MalformedError`, or `RangeError` for an unknown version.
 */
export function deserializePrincipal(bytes: Buffer): ForwardedPrincipal {
  const reader = new ByteReader(bytes);
  const { type, name, tokenAuthenticated } = codecOf(DefaultPrincipalData, reader.int16()).decode(reader);
  return { principal: `${type}:${name}`, isTokenAuthenticated: tokenAuthenticated };
}
