import * as fc from 'fast-check';
import { beforeAll, expect, test } from 'vitest';
import type { ControlManagers } from '../../../../src/broker/controller/quorum-controller.ts';
import { MetadataDelta } from '../../../../src/broker/metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../../../../src/broker/metadata/image/metadata-image.ts';
import { copyRecord, definitionRecord, mirrorsOf } from '../../../../src/broker/metadata/mirrors.ts';
import type { MetadataRecord } from '../../../../src/broker/metadata/records/metadata-record.ts';
import { MirrorUpdate } from '../../../../src/broker/mirror/control/update-mirror.ts';
import { copiedAcls } from '../../../../src/broker/mirror/shared/selection.ts';
import { type Uuid, ZERO_UUID } from '../../../../src/common/base/uuid.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../../../src/common/security/acl/acl.ts';
import { isAllowing, StandardAuthorizer } from '../../../../src/common/security/acl/standard-authorizer.ts';
import { ControllerHarness } from '../controller/support/controller-harness.ts';

/* A source changes its ACLs at random, changes break off after any record, and topics are promoted in between. */

const { TOPIC, GROUP, TRANSACTIONAL_ID } = AclResourceType;
const { ALL, READ, WRITE, DESCRIBE } = AclOperationCode;
const MIRROR_ID = 'AAAAAAAAAAAAAAAAAAAABA' as Uuid;
const COPIES = ['a', 'ab', 'b'];
const UNSELECTED = ['abc', '__consumer_offsets'];
const LOGINS = ['User:ann', 'User:bob'];
const SELECTION = {
  topics: ['*'],
  excludedTopics: UNSELECTED,
  groups: ['*'],
  excludedGroups: UNSELECTED,
  copiesAcls: true,
  replicationFactor: -1,
  localSettings: [],
};

const QUESTIONS = [TOPIC, GROUP, TRANSACTIONAL_ID].flatMap(type =>
  [...COPIES, ...UNSELECTED].flatMap(name =>
    LOGINS.flatMap(login => [READ, WRITE, DESCRIBE].map(operation => ({ type, name, login, operation }))),
  ),
);
type Question = (typeof QUESTIONS)[number];

function rightsOf(acls: Iterable<Acl>, isOpen: boolean): Set<Question> {
  const authorizer = new StandardAuthorizer({ superUsers: new Set(), allowEveryoneIfNoAclFound: isOpen });
  for (const [index, acl] of [...acls].entries()) authorizer.acls.set(String(index), acl);
  return new Set(
    QUESTIONS.filter(({ type, name, login, operation }) =>
      isAllowing(authorizer.authorize({ principal: login, host: '10.0.0.1' }, operation, type, name)),
    ),
  );
}

const anyAcl = (resourceType: number): fc.Arbitrary<Acl> =>
  fc
    .record({
      name: fc.constantFrom('*', 'a*', 'ab*', 'b*', ...COPIES, ...UNSELECTED),
      principal: fc.constantFrom(...LOGINS, ...LOGINS, 'User:*'),
      operation: fc.constantFrom(ALL, READ, WRITE),
      permissionType: fc.constantFrom(AclPermission.ALLOW, AclPermission.DENY),
    })
    .map(({ name, ...rest }) => ({
      ...rest,
      resourceType,
      resourceName: name.replace(/(.)\*/, '$1'),
      patternType: /.\*/.test(name) ? PatternType.PREFIXED : PatternType.LITERAL,
      host: '*',
    }));

/** Each reading is a subset of a few ACLs, so that many of them outlast a change. */
const anyHistory = fc
  .array(fc.oneof(...[TOPIC, TOPIC, TOPIC, GROUP, GROUP, TRANSACTIONAL_ID].map(anyAcl)), {
    minLength: 6,
    maxLength: 14,
  })
  .chain(pool =>
    fc.array(
      fc.record({
        acls: fc.shuffledSubarray(pool),
        recordsMax: fc.option(fc.nat(12), { freq: 2 }),
        promotes: fc.option(fc.constantFrom(...COPIES), { freq: 2 }),
      }),
      { minLength: 2, maxLength: 5 },
    ),
  );

let harness: ControllerHarness;
let managers: ControlManagers;
let start: MetadataImage;

function after(image: MetadataImage, ...records: MetadataRecord[]): MetadataImage {
  const delta = new MetadataDelta(image);
  for (const record of records) delta.replay(record);
  return delta.apply(image.provenance);
}

beforeAll(async () => {
  harness = await ControllerHarness.started();
  await harness.createTopics(...COPIES);
  await harness.controller.decide('look', undefined, (_, own) => {
    managers = own;
    return { records: [], response: undefined, atomic: true };
  });
  start = after(
    harness.controller.image(),
    definitionRecord('east', { id: MIRROR_ID, state: 'copying', sourceClusterId: 'x', selection: SELECTION }),
    ...COPIES.map(name =>
      copyRecord(name, { mirror: 'east', sourceTopicId: ZERO_UUID, mask: 1, sinceMs: 1 }),
    ),
  );
});

function decide(image: MetadataImage, source: readonly Acl[]) {
  const request = {
    leftOutTopics: [],
    leftOutGroups: [],
    ...{ name: 'east', mirrorId: MIRROR_ID, timeMs: 1, isCheckpoint: false, hasAllSettings: false },
    ...{ topics: [], stops: [], halted: [], acls: copiedAcls(SELECTION, source, () => false) },
  };
  const decision = new MirrorUpdate(image, managers, request as never).decide(harness.clock.random);
  if ('rest' in decision) throw new Error('a few ACLs take one step');
  return decision;
}

test.each([false, true])(
  'nobody gains or loses a right, with allow.everyone.if.no.acl.found=%s',
  async isOpen => {
    const property = fc.property(anyHistory, history => {
      let image = start;
      let here = rightsOf([], isOpen);
      const promoted = new Set<string>();
      /** The answers that promotions have fixed. */
      const fixed = new Map<Question, boolean>();
      /** What was allowed at the source. A resource that is not copied is as open as it is without the mirror. */
      const granted = new Set([...here].filter(({ name }) => UNSELECTED.includes(name)));
      const isOfCopy = ({ type, name }: Question): boolean =>
        type === TOPIC && COPIES.includes(name) && !promoted.has(name);
      for (const [index, { acls, recordsMax, promotes }] of history.entries()) {
        const source = rightsOf(acls, isOpen);
        for (const right of source) granted.add(right);
        const { records, response: notes } = decide(image, acls);
        // Copies are created only after a complete reading.
        const count = Math.min(records.length, (index > 0 ? recordsMax : null) ?? records.length);
        for (const [at, record] of records.slice(0, count).entries()) {
          image = after(image, record);
          here = rightsOf(image.acls.acls.values(), isOpen);
          if (!isOpen || index > 0 || at === count - 1)
            expect([...here].filter(right => !granted.has(right))).toEqual([]);
          expect([...fixed].filter(([right, isAllowed]) => here.has(right) !== isAllowed)).toEqual([]);
        }
        if (count === records.length) {
          const differences = QUESTIONS.filter(right => here.has(right) !== source.has(right));
          expect(differences.filter(right => isOfCopy(right) && here.has(right))).toEqual([]);
          const isCopied = (right: Question): boolean =>
            right.type === TOPIC ? isOfCopy(right) : COPIES.includes(right.name);
          if (notes.length === 0) expect(differences.filter(isCopied)).toEqual([]);
          if (promoted.size === 0) expect(notes).toEqual([]);
          expect(decide(image, acls).records).toEqual([]);
          for (const right of granted) if (isOfCopy(right) && !source.has(right)) granted.delete(right);
        }
        if (promotes === null || promoted.has(promotes)) continue;
        promoted.add(promotes);
        const copy = mirrorsOf(image.configs).get('east')!.copies.get(promotes)!;
        image = after(image, copyRecord(promotes, { ...copy, lastCheckpointMs: 1 }));
        const ofTopic = QUESTIONS.filter(({ type, name }) => type === TOPIC && name === promotes);
        const users = ofTopic.filter(right => here.has(right) && right.operation !== DESCRIBE);
        // Nothing tells who uses an open topic, or an open group.
        const ofUsers = QUESTIONS.filter(
          ({ type, login }) => !isOpen && type !== TOPIC && users.some(each => each.login === login),
        );
        for (const right of [...ofTopic, ...ofUsers]) fixed.set(right, here.has(right));
      }
    });
    await fc.assert(property, { numRuns: 1_500 });
  },
  300_000,
);
