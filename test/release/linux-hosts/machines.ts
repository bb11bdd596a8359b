import { fetchBaseSystem } from './base-system.ts';
import { type BootOptions, Machine } from './machine.ts';
import { SiteNamespaces } from './site.ts';

/** Machines on one private network: `workstation`, and `kafka-1` to `kafka-9`. They need root, overlayfs and loop devices. */
export class Machines {
  private readonly site: SiteNamespaces;
  private readonly baseSystem: string;
  private readonly byName = new Map<string, Machine>();

  private constructor(site: SiteNamespaces, baseSystem: string) {
    this.site = site;
    this.baseSystem = baseSystem;
  }

  /** All machines are off at first. */
  static async open(): Promise<Machines> {
    const baseSystem = await fetchBaseSystem();
    return new Machines(await SiteNamespaces.open(), baseSystem);
  }

  get running(): Machine[] {
    return [...this.byName.values()].filter(machine => machine.isOn);
  }

  get(name: string): Machine {
    const machine = this.byName.get(name) ?? new Machine(this.site, this.baseSystem, name);
    this.byName.set(name, machine);
    return machine;
  }

  async boot(name: string, options: BootOptions = {}): Promise<Machine> {
    const machine = this.get(name);
    await machine.powerOn(options);
    return machine;
  }

  /** Ends all machines, and throws their files away. */
  close(): Promise<void> {
    return this.site.close();
  }
}
