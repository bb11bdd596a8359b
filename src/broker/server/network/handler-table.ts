import type { VersionRange } from '../../../common/client/connection/network-client.ts';
import type { Handler, ServedApi } from './served-api.ts';

/**
 * The APIs of one kind of listener by key: the one source of dispatch, of ApiVersions and of `docs/reference/PROTOCOL.md`. A node
 * has one table for its broker listeners and one for its controller listeners.
 */
export class HandlerTable<Services> {
  private readonly byKey = new Map<number, Handler<Services>>();

  /** Throws if two handlers claim one API key. */
  constructor(handlers: readonly Handler<Services>[]) {
    for (const handler of [...handlers].sort((a, b) => a.apiKey - b.apiKey)) {
      const other = this.byKey.get(handler.apiKey);
      if (other !== undefined)
        throw new Error(`${handler.name} and ${other.name} both claim API key ${handler.apiKey}`);
      this.byKey.set(handler.apiKey, handler);
    }
  }

  /** `undefined` if the API is not served. */
  find(apiKey: number): Handler<Services> | undefined {
    return this.byKey.get(apiKey);
  }

  /** In the order of their keys. */
  all(): Iterable<Handler<Services>> {
    return this.byKey.values();
  }
}

/** The controller's versions by API key. The map is replaced when the versions change. */
type ControllerVersions = ReadonlyMap<number, VersionRange> | undefined;

/**
 * The APIs that a broker advertises: its own, and for forwarded APIs only the versions that the active controller
 * serves too. The controller may be another version of this program or Apache Kafka. The whole table is advertised
 * while the controller's versions are unknown.
 */
export class AdvertisedApis {
  private readonly table: { all(): Iterable<ServedApi> };
  private readonly controllerVersions: () => ControllerVersions;
  private readonly unwanted: ReadonlySet<number>;
  /** Every new connection asks for the list. */
  private last: { readonly versions: ControllerVersions; readonly apis: readonly ServedApi[] } | undefined;

  /** `unwanted` has the keys of APIs that are served, but not needed with this broker's configuration. */
  constructor(
    table: { all(): Iterable<ServedApi> },
    controllerVersions: () => ControllerVersions,
    unwanted: ReadonlySet<number> = new Set(),
  ) {
    this.table = table;
    this.controllerVersions = controllerVersions;
    this.unwanted = unwanted;
  }

  all(): Iterable<ServedApi> {
    const versions = this.controllerVersions();
    if (this.last === undefined || this.last.versions !== versions) {
      this.last = { versions, apis: [...this.inCommonWith(versions)] };
    }
    return this.last.apis;
  }

  private *inCommonWith(versions: ControllerVersions): Iterable<ServedApi> {
    for (const api of this.table.all()) {
      if (this.unwanted.has(api.apiKey)) continue;
      if (versions === undefined || !api.forwarded) {
        yield api;
        continue;
      }
      const theirs = versions.get(api.apiKey);
      if (theirs === undefined) continue;
      const minVersion = Math.max(api.minVersion, theirs.minVersion);
      const maxVersion = Math.min(api.maxVersion, theirs.maxVersion);
      if (minVersion <= maxVersion) yield { ...api, minVersion, maxVersion };
    }
  }
}
