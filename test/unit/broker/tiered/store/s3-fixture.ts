import { afterEach, beforeEach, vi } from 'vitest';
import type { S3Config } from '../../../../../src/common/config/tier/s3-config.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import type { HttpRequest, Runtime } from '../../../../../src/common/runtime/runtime.ts';
import { S3Store } from '../../../../../src/broker/tiered/store/s3-store.ts';
import { MockS3 } from '../../../../support/tier/mock-s3.ts';
import { NO_CLOUD } from '../../../../support/runner/no-cloud.ts';
import { s3ConfigWith } from '../../../../support/tier/store-contract.ts';

export const PART_BYTES = 2000;

interface Changes {
  readonly properties?: Record<string, string | null>;
  readonly variables?: Record<string, string>;
  readonly config?: Partial<S3Config>;
}

/** A new {@link MockS3} for each test, and stores with small parts, short pauses and a clock that a test can move. */
export function s3Fixture() {
  const real = new NodeRuntime();
  const opened: S3Store[] = [];
  const fixture = {
    mock: undefined as unknown as MockS3,
    /** Added to both clocks. */
    aheadMs: 0,
    /** The requests so far, with the time limits that the store has given them. */
    asked: [] as HttpRequest[],
    /** A request for which it returns true gets a limit of 20 ms without progress, if it has such a limit. */
    isHurried: (_request: HttpRequest): boolean => false,
    get runtime(): Runtime {
      return runtime;
    },
    open({ properties, variables, config }: Changes = {}): S3Store {
      // Amazon's library reads the variables of the process.
      vi.unstubAllEnvs();
      for (const [name, value] of Object.entries({ ...NO_CLOUD, ...variables })) vi.stubEnv(name, value);
      const given = s3ConfigWith({ ...fixture.mock.properties, ...properties }, variables);
      const store = new S3Store(runtime, { ...given, partBytes: PART_BYTES, ...config });
      opened.push(store);
      return store;
    },
  };
  const runtime: Runtime = {
    ...real,
    clock: {
      wallMs: () => real.clock.wallMs() + fixture.aheadMs,
      monotonicMs: () => real.clock.monotonicMs() + fixture.aheadMs,
    },
    timers: { after: (ms, callback) => real.timers.after(ms / 100, callback), soon: real.timers.soon },
    http: {
      ask: async request => {
        const { url } = request.proxy ?? request;
        if (new URL(url).hostname !== '127.0.0.1') throw new Error(`a test must not ask ${url}`);
        fixture.asked.push(request);
        const isHurried = request.stallMs !== undefined && fixture.isHurried(request);
        return real.http.ask(isHurried ? { ...request, stallMs: 20, unseenMs: 0 } : request);
      },
    },
  };
  beforeEach(async () => {
    fixture.mock = await MockS3.start();
    fixture.aheadMs = 0;
    fixture.asked = [];
    fixture.isHurried = () => false;
  });
  afterEach(() => {
    for (const store of opened.splice(0)) store.close();
    fixture.mock.close();
    vi.unstubAllEnvs();
  });
  return fixture;
}
