import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { describeGroups } from '../../../../../src/broker/server/handlers/15-describe-groups.ts';
import { deleteGroups } from '../../../../../src/broker/server/handlers/42-delete-groups.ts';
import type { RequestContext } from '../../../../../src/broker/server/network/request-context.ts';

const at = (apiVersion: number) => ({ apiVersion }) as RequestContext;

test('a request about groups that fails as a whole says why, in the versions with a message', () => {
  const described = (version: number) =>
    describeGroups.failure({ groups: ['g'] }, Errors.INVALID_REQUEST, 'why', at(version));
  expect(described(6)).toMatchObject({ groups: [{ errorMessage: 'why' }] });
  expect(described(5)).toMatchObject({ groups: [{ errorMessage: null }] });
  expect(deleteGroups.failure({ groupsNames: ['g'] }, Errors.INVALID_REQUEST, 'why', at(3))).toMatchObject({
    results: [{ errorMessage: 'why' }],
  });
});
