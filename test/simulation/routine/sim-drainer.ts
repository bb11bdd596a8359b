import type { DrainAnswer } from '../../../src/broker/controller/controller-healer.ts';
import { KafkaError } from '../../../src/common/protocol/errors.ts';
import type { ClusterNode } from '../sim-node.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { World } from '../world.ts';

const RETRY_MS = 200;
const ANSWER_MS = 3_000;

/** An operator who drains one node after the other, restarts it and undrains it, while the faults go on. */
export class SimDrainer {
  private readonly world: World;
  private readonly random: SimRandom;
  private readonly isOver: () => boolean;

  constructor(world: World, isOver: () => boolean) {
    this.world = world;
    this.random = world.randomFor('drains');
    this.isOver = isOver;
  }

  start(): void {
    const { world, random } = this;
    world.scheduler.after(random.scaled(100, 2_000), 'drain', () => {
      if (!this.isOver()) this.pursue(random.pick(world.nodes), true, '');
    });
  }

  /** Repeats the request until it is done. A drain that is not done when the faults end is undone. */
  private pursue(node: ClusterNode, isDrained: boolean, revision: string): void {
    const { world, random } = this;
    let isAnswered = false;
    const goOn = (answer: DrainAnswer | undefined): void => {
      if (isAnswered) return;
      isAnswered = true;
      const again = (wanted: boolean, ms: number) =>
        world.scheduler.after(ms, 'drain', () => this.pursue(node, wanted, answer?.revision ?? ''));
      if (answer?.outcome === 'refused') world.sometimes('a drain was refused');
      if (answer?.outcome !== 'done' || (isDrained && this.isOver())) {
        again(isDrained && !this.isOver(), answer?.outcome === 'outdated' ? 0 : RETRY_MS);
      } else if (!isDrained) this.start();
      else {
        world.sometimes('a node was drained');
        world.note(`${node.process.name} is drained`);
        world.scheduler.after(0, 'drain', () => node.isUp && !node.process.isPaused && node.stop());
        again(false, random.scaled(100, 4_000));
      }
    };
    // A controller that is killed never answers.
    world.scheduler.after(ANSWER_MS, 'drain', () => goOn(undefined));
    const active = world.activeController();
    if (active === undefined || active.process.isPaused) return;
    const request = { nodeIds: [node.id], isDrained, revision, timeoutMs: ANSWER_MS };
    active.server?.controllerServices?.controller.healer.drainNodes(request).then(goOn, (error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
      goOn(undefined);
    });
  }
}
