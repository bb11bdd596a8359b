import { expect, test } from 'vitest';
import { wantedAcls } from '../../../../src/broker/mirror/shared/wanted-acls.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../../../src/common/security/acl/acl.ts';
import { ControllerHarness } from '../controller/support/controller-harness.ts';

const { LITERAL, PREFIXED } = PatternType;

const reads = (principal: string, resourceName: string, patternType: number): Acl => ({
  principal,
  resourceName,
  patternType,
  host: '*',
  resourceType: AclResourceType.TOPIC,
  operation: AclOperationCode.READ,
  permissionType: AclPermission.ALLOW,
});

test.each([
  ['billing', LITERAL, 'orders'],
  ['bill', PREFIXED, 'orders'],
  ['*', LITERAL, 'orders'],
  ['missing', LITERAL, '*'],
  ['orders', LITERAL, '*'],
])(
  "beside a local grant on %s (pattern type %i), the source's wildcard covers %s",
  async (name, type, covered) => {
    const harness = await ControllerHarness.started();
    await harness.createTopics('billing');
    const { controller } = harness;
    await controller.decide('grant', undefined, (image, { acls }) =>
      acls.createAcls(image, [reads('User:here', name, type)]),
    );
    const { wanted } = wantedAcls(
      controller.image(),
      undefined,
      [reads('User:there', '*', LITERAL)],
      ['orders'],
    );
    expect(wanted).toEqual([reads('User:there', covered, LITERAL)]);
  },
);
