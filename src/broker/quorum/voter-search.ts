import type { HostAndPort } from '../../common/config/listeners.ts';
import type { BootstrapServers } from './bootstrap-servers.ts';

/**
 * Looks for dynamic voters at the addresses in `controller.quorum.bootstrap.servers`. Only a leader can correct the
 * addresses in the voter set, so after a majority has moved, no leader could otherwise be elected. The search is safe
 * for votes: the request names the voter's id and directory id, and every other node refuses it.
 */
export class VoterSearch {
  private readonly servers: BootstrapServers;
  /** The index of the server that is tried for each voter. Behind the last server comes the recorded address. */
  private readonly tried = new Map<number, number>();

  constructor(servers: BootstrapServers) {
    this.servers = servers;
  }

  /** The address to try in place of the recorded one. */
  addressOf(id: number): HostAndPort | undefined {
    const index = this.tried.get(id);
    return index === undefined ? undefined : this.servers.all()[index];
  }

  /** Moves on after a vote request to `address` has got no response, or has reached another node. */
  miss(id: number, address: HostAndPort, isOtherNode: boolean): void {
    const tried = this.addressOf(id);
    if (tried !== undefined) {
      if (isSameAddress(tried, address)) this.tried.set(id, this.tried.get(id)! + 1);
      return;
    }
    // A voter that is silent at an address of the configuration is down, and has not moved.
    if (isOtherNode || !this.servers.all().some(each => isSameAddress(each, address))) this.tried.set(id, 0);
  }

  /** Call it when the quorum has a leader. */
  end(): void {
    this.tried.clear();
  }
}

export function isSameAddress(one: HostAndPort, other: HostAndPort | undefined): boolean {
  return one.host === other?.host && one.port === other.port;
}
