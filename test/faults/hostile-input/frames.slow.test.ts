import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MetadataRequest } from '../../../src/common/protocol/messages/03-metadata.ts';
import { API_VERSIONS, ApiVersionsRequest } from '../../../src/common/protocol/messages/18-api-versions.ts';
import { brokerHandlers } from '../../../src/broker/server/handlers/index.ts';
import { HostileHarness, securedListeners, type Way, WAYS } from './hostile-harness.ts';
import { SEED } from '../../support/runner/seed.ts';
import { framed, requestFrame } from '../../support/wire/frames.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';

/** Frames, headers and bodies that are not what they say, on each kind of listener. */

let harness: HostileHarness;

beforeAll(async () => {
  harness = await HostileHarness.start(securedListeners());
});

afterAll(async () => {
  await harness?.close();
});

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

/** A Metadata request whose body is `body`, whatever that is. */
function metadataFrame(version: number, body: Buffer): Buffer {
  const whole = requestFrame(MetadataRequest, version, { topics: [] }, 7);
  const headerBytes = version >= 9 ? 15 : 14;
  return framed(Buffer.concat([whole.subarray(4, 4 + headerBytes), body]));
}

async function expectClosedAfter(way: Way, ...bytes: Buffer[]): Promise<void> {
  const client = await harness.connect(way);
  client.writeBytes(...bytes);
  await client.expectClosed();
}

describe.each(WAYS)('%s', way => {
  // A connection with TLS takes the test milliseconds to make.
  const isCostly = way === 'over TLS';

  describe('lengths', () => {
    test.each([-1, -2147483648, 104857601, 2147483647])(
      'a frame of %i bytes closes its connection',
      async declared => {
        await harness.survives(() => expectClosedAfter(way, int32(declared), Buffer.alloc(100)));
      },
    );

    test('many connections that declare 100 MiB each and send nothing cost next to nothing', async () => {
      const clients: WireClient[] = [];
      await harness.survives(async () => {
        for (let i = 0; i < (isCostly ? 20 : 100); i++) {
          const client = await harness.connect(way);
          client.writeBytes(int32(100 * 1024 * 1024), Buffer.alloc(1000));
          clients.push(client);
        }
        await new Promise(resolve => setTimeout(resolve, 100));
      }, 16);
      // Before a login a request is half a megabyte at most.
      expect(clients.every(client => client.closed)).toBe(way === 'before the login');
      for (const client of clients) client.close();
    });

    test('an empty frame, and frames too short for a header', async () => {
      for (const size of [0, 1, 2, 4, 7, 8, 9]) await expectClosedAfter(way, framed(Buffer.alloc(size)));
    });

    test.each([
      ['an array of 2^31 - 1', 1, int32(2147483647)],
      ['an array of a million', 1, Buffer.concat([int32(1_000_000), Buffer.alloc(2000)])],
      ['an array of -2', 1, int32(-2)],
      ['a string longer than the frame', 1, Buffer.concat([int32(1), Buffer.from([0x7f, 0xff, 0x61])])],
      ['a string of length -2', 1, Buffer.concat([int32(1), Buffer.from([0xff, 0xfe])])],
      ['a null string where none may be', 1, Buffer.concat([int32(1), Buffer.from([0xff, 0xff])])],
      ['null topics in version 0', 0, int32(-1)],
      ['a compact array of 2^32 - 2', 9, Buffer.from([0xff, 0xff, 0xff, 0xff, 0x0f])],
      ['a varint that does not end', 9, Buffer.from([0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80])],
      ['a varint above 32 bits', 9, Buffer.from([0xff, 0xff, 0xff, 0xff, 0x7f])],
      ['a compact null string where none may be', 9, Buffer.from([0x02, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00])],
      ['2^28 tagged fields', 9, Buffer.from([0x00, 0x01, 0x00, 0x00, 0xff, 0xff, 0xff, 0x7f])],
      [
        'a tagged field longer than the frame',
        9,
        Buffer.from([0x00, 0x01, 0x00, 0x00, 0x01, 0x05, 0xff, 0x7f]),
      ],
    ])('%s in a body closes the connection', async (_what, version, body) => {
      await harness.survives(() => expectClosedAfter(way, metadataFrame(version, body)));
    });
  });

  describe('headers and versions', () => {
    test('unknown APIs and versions close the connection', async () => {
      const frame = requestFrame(MetadataRequest, 9, { topics: null });
      for (const [apiKey, version] of [
        [-1, 0],
        [999, 0],
        [32767, 32767],
        [4, 0],
        [52, 0],
        [3, 99],
        [3, -1],
        [3, 32767],
      ] as const) {
        const bad = Buffer.from(frame);
        bad.writeInt16BE(apiKey, 4);
        bad.writeInt16BE(version, 6);
        await expectClosedAfter(way, bad);
      }
    });

    test.each([6, 99, 32767, -1])(
      'ApiVersions %i is answered in version 0 with UNSUPPORTED_VERSION',
      async version => {
        const client = await harness.connect(way);
        const frame = requestFrame(
          ApiVersionsRequest,
          3,
          { clientSoftwareName: 'a', clientSoftwareVersion: '1' },
          11,
        );
        frame.writeInt16BE(version, 6);
        client.writeBytes(frame);
        const answer = (await client.receive())!;
        expect(answer.readInt32BE(0)).toBe(11);
        expect(answer.readInt16BE(4)).toBe(35);
        // The same connection goes on.
        expect((await client.send(API_VERSIONS, 0, {})).errorCode).toBe(0);
        client.close();
      },
    );

    test('a client id may be null, empty, long or strange', async () => {
      for (const clientId of [
        null,
        '',
        '__proto__',
        'constructor',
        '../x',
        '😀'.repeat(50),
        'x'.repeat(32767),
        '\u0000\n',
      ]) {
        const client = await harness.connect(way);
        const body = { clientSoftwareName: 'a', clientSoftwareVersion: '1' };
        const answer = await client.send(API_VERSIONS, 3, body, clientId);
        expect(answer.errorCode).toBe(0);
        client.close();
      }
    });

    test('a client id longer than the frame, or of length -2, closes the connection', async () => {
      for (const length of [0x7fff, -2]) {
        const frame = requestFrame(MetadataRequest, 1, { topics: null }, 1, 'abc');
        frame.writeInt16BE(length, 12);
        await expectClosedAfter(way, frame);
      }
    });
  });

  describe('bodies', () => {
    test('200 zeros as the body of any API and version end in an answer or in a closed connection', async () => {
      await harness.survives(async () => {
        for (const { request, minVersion, maxVersion, apiKey } of brokerHandlers) {
          for (let version = isCostly ? maxVersion : minVersion; version <= maxVersion; version++) {
            const isFlexible = request.flexible.min <= version && version <= request.flexible.max;
            const header = requestFrame(MetadataRequest, isFlexible ? 9 : 1, { topics: null });
            const frame = Buffer.concat([header.subarray(4, 4 + (isFlexible ? 15 : 14)), Buffer.alloc(200)]);
            frame.writeInt16BE(apiKey, 0);
            frame.writeInt16BE(version, 2);
            const client = await harness.connect(way);
            // Produce with acks=0 has no answer; the length behind the request closes the connection.
            client.writeBytes(framed(frame), int32(-1));
            while ((await client.receive()) !== undefined);
          }
        }
      });
    });

    test('a request cut at every byte closes the connection', async () => {
      const whole = requestFrame(MetadataRequest, 9, { topics: [{ name: 'orders' }] }).subarray(4);
      await harness.survives(async () => {
        for (let size = 0; size < whole.length; size++)
          await expectClosedAfter(way, framed(whole.subarray(0, size)));
      });
    });

    test('a request that comes byte by byte is answered', async () => {
      const client = await harness.connect(way);
      for (const byte of requestFrame(ApiVersionsRequest, 0, {})) {
        client.writeBytes(Buffer.from([byte]));
        await new Promise(resolve => setImmediate(resolve));
      }
      expect(await client.receive()).toBeDefined();
      client.close();
    });

    test('noise of many connections closes these and no other', async () => {
      let state = SEED;
      const next = (bound: number): number => {
        state = (Math.imul(state, 1103515245) + 12345) >>> 0;
        return (state >>> 8) % bound;
      };
      await harness.survives(async () => {
        for (let i = 0; i < (isCostly ? 20 : 200); i++) {
          const noise = Buffer.from(Array.from({ length: 8 + next(100) }, () => next(256)));
          noise.writeInt16BE(next(100), 0);
          noise.writeInt16BE(next(12), 2);
          const client = await harness.connect(way);
          client.writeBytes(framed(noise), int32(-1));
          // Noise may be a request by chance; the length behind it is not.
          while ((await client.receive()) !== undefined);
        }
      });
    });
  });

  describe('the log under a flood of bad requests', () => {
    test('holds few lines', () => {
      const lines = harness.logger.messages('warn').filter(message => message.includes('bad request'));
      expect(lines.length).toBeGreaterThan(0);
      expect(lines.length).toBeLessThan(20);
    });
  });
});
