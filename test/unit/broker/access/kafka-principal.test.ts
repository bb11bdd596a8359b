import { describe, expect, test } from 'vitest';
import { deserializePrincipal, serializePrincipal } from '../../../../src/broker/access/kafka-principal.ts';

describe('a principal between nodes', () => {
  test('is laid out as by the default principal builder of Kafka', () => {
    // Version 0; compact strings 'User' and 'ANONYMOUS'; not authenticated by a token; no tagged fields.
    const bytes = Buffer.concat([
      Buffer.from([0, 0, 5]),
      Buffer.from('User'),
      Buffer.from([10]),
      Buffer.from('ANONYMOUS'),
      Buffer.from([0, 0]),
    ]);
    const anonymous = { principal: 'User:ANONYMOUS', isTokenAuthenticated: false };
    expect(serializePrincipal(anonymous)).toEqual(bytes);
    expect(deserializePrincipal(bytes)).toEqual(anonymous);
  });

  test('keeps colons in its name, and that it has logged in with a token', () => {
    const principal = { principal: 'User:CN=a:b', isTokenAuthenticated: true };
    expect(deserializePrincipal(serializePrincipal(principal))).toEqual(principal);
  });

  test('what is cut or of another version is refused', () => {
    const bytes = serializePrincipal({ principal: 'User:alice' });
    for (let size = 0; size < bytes.length; size++) {
      expect(() => deserializePrincipal(bytes.subarray(0, size))).toThrow(
        expect.objectContaining({ name: 'MalformedError' }),
      );
    }
    bytes.writeInt16BE(7);
    expect(() => deserializePrincipal(bytes)).toThrow(RangeError);
  });
});
