import { expect, test } from 'vitest';
import { ByteReader } from '../../../../src/common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../../src/common/base/bytes/byte-writer.ts';
import { codecOf } from '../../../../src/common/protocol/codec.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { CreateAclsResponse } from '../../../../src/common/protocol/messages/30-create-acls.ts';

const DENIED = Errors.CLUSTER_AUTHORIZATION_FAILED;

test.each([
  [DENIED, 'User:a is not authorized', 'Cluster authorization failed. User:a is not authorized'],
  [
    DENIED,
    'Cluster authorization failed. it was forwarded',
    'Cluster authorization failed. it was forwarded',
  ],
  [DENIED, 'CLUSTER_AUTHORIZATION_FAILED', 'Cluster authorization failed.'],
  [DENIED, 'Request 7 needs ALTER permission.', 'Request 7 needs ALTER permission.'],
  [DENIED, null, null],
  [Errors.INVALID_REQUEST, 'the host is empty', 'the host is empty'],
  [Errors.NONE, '', ''],
])('a response with the error %i and the message %s says %s', (errorCode, errorMessage, sent) => {
  const codec = codecOf(CreateAclsResponse, 3);
  const writer = new ByteWriter();
  codec.encodeAnswer(writer, { results: [{ errorCode, errorMessage }] });
  expect(codec.decode(new ByteReader(writer.concat())).results).toEqual([{ errorCode, errorMessage: sent }]);
});
