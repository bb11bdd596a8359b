import { countWhile } from '../../base/collections/count-while.ts';
import { lowest, sumOf } from './placement.ts';

/*
 * Two searches that even out bins, such as brokers or disks, by moving items, such as replicas or leaderships.
 * They know nothing of Kafka.
 */

export interface Moves<Bin, Item> {
  /** The bins that may give items. */
  readonly bins: readonly Bin[];
  /** The bins that may also get items. */
  readonly takers: ReadonlySet<Bin>;
  itemsOf(bin: Bin): ReadonlySet<Item>;
  mayMove(item: Item, from: Bin, to: Bin): boolean;
  /** The cost of a move. Of two moves with the same effect, the cheaper move is chosen. */
  drawback(item: Item, from: Bin, to: Bin): number;
  /** Returns the function that takes the move back. */
  move(item: Item, from: Bin, to: Bin): () => void;
  /** Makes a quick test that is false only if no item can move between two bins. It may remember its answers. */
  shortcut(): (from: Bin, to: Bin) => boolean;
}

export interface Scale<Bin, Item> {
  loadOf(bin: Bin): number;
  capacityOf(bin: Bin): number;
  /** The load of an item; 0 for an item that must not move. */
  sizeOf(item: Item): number;
  /** Whether the next reading may give the item another size. */
  isUnsteady(item: Item): boolean;
  /** How far a bin's share, which is its load over its capacity, may be from the mean share; as a part of that. */
  readonly tolerance: number;
}

/** The thresholds that a step must reach. All but `doubt` are parts of the mean share. */
interface Demands {
  /** One of the two bins must be this far from the mean, and as far from the other. */
  readonly distance: number;
  /** The distance from the mean that justifies an exchange, which copies more than a move. */
  readonly exchangeDistance: number;
  /** Both bins must end this far inside the range between their shares. */
  readonly margin: number;
  /** The part of an unsteady item's size that is added to the margin. */
  readonly doubt: number;
}

interface Step<Bin, Item> {
  readonly to: Bin;
  readonly given: Item;
  /** The item that comes back in an exchange. */
  readonly taken?: Item;
}

/** Each round tries all bins, and most searches end after three. */
const ROUNDS_MAX = 30;
/** A bin tries exchanges with this many others, and each offers this many items. */
const PARTNERS_MAX = 8;
const OFFERS_MAX = 48;
/** A move is chosen among this many good ones, so that its cost does not grow with the number of items. */
const CHOICES_MAX = 16;
/** With at most this many items, all short sequences of moves are tried if steps between two bins are not enough. */
const FEW_ITEMS = 48;
const SEQUENCE_MAX = 6;
const TRIALS_MAX = 30_000;
/** The search aims at half of the tolerance, but never at more than this. */
const AIM_MAX = 0.1;

/**
 * Brings the shares of the bins within the tolerance of the mean, as far as moves and exchanges between two bins can.
 * It begins only for a step that is clearly worth it, and then also takes steps that are worth less. So the next search
 * does nothing, even if the sizes have drifted a little. `isBegun` skips the first condition. Returns whether it
 * has begun.
 */
export function evenOut<Bin, Item>(
  moves: Moves<Bin, Item>,
  scale: Scale<Bin, Item>,
  isBegun = false,
): boolean {
  const { tolerance } = scale;
  const aim = Math.min(tolerance / 2, AIM_MAX);
  const toBegin = { distance: tolerance, exchangeDistance: tolerance, margin: 0.01, doubt: 0.5 };
  const toGoOn = { distance: aim, exchangeDistance: 1.8 * aim, margin: 0.002, doubt: 0.1 };
  const first = new Round(moves, scale, toBegin);
  const begins = isBegun || [false, true].some(exchanges => first.hasStep(exchanges));
  for (let round = 0; begins && round < ROUNDS_MAX; round++)
    if (![false, true].some(exchanges => new Round(moves, scale, toGoOn).run(exchanges))) break;
  return trySequences(moves, scale) || begins;
}

/** Makes the shortest sequence of moves that brings all takers within the tolerance. False if it finds none. */
function trySequences<Bin, Item>(moves: Moves<Bin, Item>, scale: Scale<Bin, Item>): boolean {
  const bins = [...moves.takers];
  const sizedIn = (bin: Bin): Item[] => [...moves.itemsOf(bin)].filter(item => scale.sizeOf(item) > 0);
  const items = bins.flatMap(sizedIn);
  // A result that depends on exact sizes would not last if they change.
  if (items.length === 0 || items.length > FEW_ITEMS || items.some(scale.isUnsteady)) return false;
  const meanShare = sumOf(bins, scale.loadOf) / sumOf(bins, scale.capacityOf);
  const levelOf = (bin: Bin): number => scale.loadOf(bin) / scale.capacityOf(bin) / meanShare - 1;
  const used = new Set<Item>();
  let trials = 0;
  const solves = (length: number): boolean => {
    const off = bins.filter(bin => Math.abs(levelOf(bin)) > scale.tolerance);
    if (off.length === 0) return true;
    const high = off.filter(bin => levelOf(bin) > 0);
    if (Math.max(high.length, off.length - high.length) > length) return false;
    // Every solution has a move out of a bin that is too full, and one into a bin that is too empty.
    const pairs = bins.map(other => (high.length > 0 ? [high[0]!, other] : [other, off[0]!]) as [Bin, Bin]);
    for (const [from, to] of pairs) {
      for (const item of from === to ? [] : sizedIn(from).sort((a, b) => scale.sizeOf(a) - scale.sizeOf(b))) {
        if (used.has(item) || !moves.mayMove(item, from, to) || trials++ > TRIALS_MAX) continue;
        const undo = moves.move(item, from, to);
        used.add(item);
        if (solves(length - 1)) return true;
        used.delete(item);
        undo();
      }
    }
    return false;
  };
  for (let length = 0; length <= SEQUENCE_MAX; length++) if (solves(length)) return length > 0;
  return false;
}

/** Chooses among the items of a set. Each choice goes on where the last one in that set has stopped. */
class Chooser<Item> {
  private readonly cursors = new Map<ReadonlySet<Item>, Iterator<Item>>();

  /** The item with the lowest rank. A rank that begins with 0 is good, and the search ends after enough good ones. */
  best(items: ReadonlySet<Item>, rankOf: (item: Item) => readonly number[] | undefined): Item | undefined {
    const ranked: { item: Item; rank: readonly number[] }[] = [];
    let cursor = this.cursors.get(items) ?? items.values();
    for (let left = items.size, good = 0; left > 0 && good < CHOICES_MAX; left--) {
      let next = cursor.next();
      if (next.done) {
        cursor = items.values();
        next = cursor.next();
      }
      const rank = rankOf(next.value);
      if (rank !== undefined) ranked.push({ item: next.value, rank });
      if (rank?.[0] === 0) good++;
    }
    this.cursors.set(items, cursor);
    return lowest(ranked, ({ rank }) => rank)?.item;
  }
}

/** Every step narrows the range between the shares of its two bins, so a round comes to an end. */
class Round<Bin, Item> {
  private readonly moves: Moves<Bin, Item>;
  private readonly scale: Scale<Bin, Item>;
  private readonly demands: Demands;
  private readonly reaches: (from: Bin, to: Bin) => boolean;
  private readonly chooser = new Chooser<Item>();
  private readonly meanShare: number;
  /** The bins, the emptiest first. */
  private readonly order: Bin[];

  constructor(moves: Moves<Bin, Item>, scale: Scale<Bin, Item>, demands: Demands) {
    this.moves = moves;
    this.scale = scale;
    this.demands = demands;
    this.reaches = moves.shortcut();
    this.meanShare = sumOf(moves.takers, scale.loadOf) / sumOf(moves.takers, scale.capacityOf);
    // Takers that are all empty have no mean to measure by.
    this.meanShare ||= sumOf(moves.bins, scale.loadOf) / sumOf(moves.bins, scale.capacityOf);
    this.order = this.meanShare > 0 ? [...moves.bins] : [];
    this.order.sort((a, b) => this.levelOf(a) - this.levelOf(b));
  }

  hasStep(exchanges: boolean): boolean {
    return this.order.toReversed().some(from => this.stepFrom(from, exchanges) !== undefined);
  }

  /** Takes steps from the fullest bin that has one. Returns whether there was any. */
  run(exchanges: boolean): boolean {
    const stuck = new Set<Bin>();
    for (let hasMoved = false; ;) {
      const from = this.order.findLast(bin => !stuck.has(bin));
      if (from === undefined) return hasMoved;
      const step = this.stepFrom(from, exchanges);
      if (step === undefined) {
        stuck.add(from);
        continue;
      }
      this.moves.move(step.given, from, step.to);
      if (step.taken !== undefined) this.moves.move(step.taken, step.to, from);
      reorder(this.order, [from, step.to], bin => this.levelOf(bin));
      hasMoved = true;
    }
  }

  /** The load that takes a bin from empty to the mean share. */
  private unitOf(bin: Bin): number {
    return this.scale.capacityOf(bin) * this.meanShare;
  }

  /** The distance of a bin's share from the mean, as a part of the mean; negative below it. */
  private levelOf(bin: Bin): number {
    return this.scale.loadOf(bin) / this.unitOf(bin) - 1;
  }

  private stepFrom(from: Bin, exchanges: boolean): Step<Bin, Item> | undefined {
    const { demands, moves } = this;
    const distance = exchanges ? demands.exchangeDistance : demands.distance;
    const high = this.levelOf(from);
    let partners = 0;
    for (const to of this.order) {
      const low = this.levelOf(to);
      if (high - low <= demands.distance || Math.max(high, -low) <= distance) break;
      if (!moves.takers.has(to) || !this.reaches(from, to)) continue;
      if (exchanges && (!moves.takers.has(from) || partners++ === PARTNERS_MAX)) break;
      const step = exchanges ? this.bestExchange(from, to) : this.bestMove(from, to);
      if (step !== undefined) return step;
    }
    return undefined;
  }

  /** The amounts of load that matter for a step between two bins. */
  private amounts(from: Bin, to: Bin): { most: number; least: number; fitting: number; needed: number } {
    const { distance, margin } = this.demands;
    const [high, low] = [this.levelOf(from), this.levelOf(to)];
    const [fromUnit, toUnit] = [this.unitOf(from), this.unitOf(to)];
    const unit = Math.min(fromUnit, toUnit);
    const equalizing = (high - low) / (1 / fromUnit + 1 / toUnit);
    return {
      most: (high - low - margin) * unit,
      least: margin * unit,
      // A larger amount takes one of the two beyond the other side of the mean.
      fitting: Math.min((high + distance) * fromUnit, (distance - low) * toUnit),
      needed: Math.min(equalizing, Math.max((high - distance) * fromUnit, (-low - distance) * toUnit)),
    };
  }

  private doubtOf(item: Item): number {
    return this.scale.isUnsteady(item) ? this.demands.doubt * this.scale.sizeOf(item) : 0;
  }

  private bestMove(from: Bin, to: Bin): Step<Bin, Item> | undefined {
    const { moves, scale } = this;
    const { most, fitting, needed } = this.amounts(from, to);
    const best = this.chooser.best(moves.itemsOf(from), item => {
      const size = scale.sizeOf(item);
      if (size === 0 || size + this.doubtOf(item) > most || !moves.mayMove(item, from, to)) return undefined;
      return [Number(size > fitting), moves.drawback(item, from, to), Math.abs(size - needed)];
    });
    return best === undefined ? undefined : { to, given: best };
  }

  private bestExchange(from: Bin, to: Bin): Step<Bin, Item> | undefined {
    const { most, least, fitting, needed } = this.amounts(from, to);
    const offered = this.offers(to, from);
    const pairs = this.offers(from, to).flatMap(given =>
      offered.flatMap(taken => {
        const [net, doubt] = [given.size - taken.size, Math.max(given.doubt, taken.doubt)];
        return net - doubt > least && net + doubt <= most ? [{ given, taken, net }] : [];
      }),
    );
    const best = lowest(pairs, ({ given, taken, net }) => [
      Number(net > fitting),
      (given.size + taken.size) / Math.min(net, needed),
    ]);
    return best && { to, given: best.given.item, taken: best.taken.item };
  }

  /** The items that a bin offers in an exchange: a sample of all sizes. */
  private offers(from: Bin, to: Bin): { item: Item; size: number; doubt: number }[] {
    const { moves, scale } = this;
    const all = [...moves.itemsOf(from)]
      .filter(item => scale.sizeOf(item) > 0 && moves.mayMove(item, from, to))
      .sort((a, b) => scale.sizeOf(a) - scale.sizeOf(b));
    const stride = Math.ceil(all.length / OFFERS_MAX);
    return all
      .filter((_, at) => at % stride === 0)
      .map(item => ({ item, size: scale.sizeOf(item), doubt: this.doubtOf(item) }));
  }
}

/**
 * Gives the bins equal counts, give or take one, as far as items can move. Each step moves items along a shortest chain
 * of bins, from the fullest to one that has at least two less. Returns whether it has moved anything.
 */
export function levelCounts<Bin, Item>(moves: Moves<Bin, Item>, countOf: (bin: Bin) => number): boolean {
  const order = [...moves.bins].sort((a, b) => countOf(a) - countOf(b));
  const chooser = new Chooser<Item>();
  let round = 0;
  for (let hasMoved = true; hasMoved && round < ROUNDS_MAX; round++) {
    hasMoved = false;
    const reaches = moves.shortcut();
    const stuck = new Set<Bin>();
    const isLink = (from: Bin, to: Bin): boolean => {
      if (stuck.has(to) || !moves.takers.has(to) || !reaches(from, to)) return false;
      for (const item of moves.itemsOf(from)) if (moves.mayMove(item, from, to)) return true;
      return false;
    };
    for (;;) {
      const from = order.findLast(bin => !stuck.has(bin));
      if (from === undefined || countOf(from) - countOf(order[0]!) < 2) break;
      const cameFrom = new Map([[from, from]]);
      const end = search(cameFrom, order, isLink, bin => countOf(from) - countOf(bin) >= 2);
      if (end === undefined) {
        for (const bin of cameFrom.keys()) stuck.add(bin);
      } else if (shiftAlong(moves, chooser, end, cameFrom)) {
        reorder(order, [from, end], countOf);
        hasMoved = true;
      } else {
        order.sort((a, b) => countOf(a) - countOf(b));
        stuck.add(from);
      }
    }
  }
  return round > 1;
}

/** Searches breadth first from the bin in `cameFrom`, and notes there how it has reached the others. */
function search<Bin>(
  cameFrom: Map<Bin, Bin>,
  bins: readonly Bin[],
  isLink: (from: Bin, to: Bin) => boolean,
  isEnd: (bin: Bin) => boolean,
): Bin | undefined {
  for (const via of cameFrom.keys()) {
    for (const to of bins) {
      if (cameFrom.has(to) || !isLink(via, to)) continue;
      cameFrom.set(to, via);
      if (isEnd(to)) return to;
    }
  }
  return undefined;
}

/** Moves an item over each link of the chain, the last link first. False if one move has broken another link. */
function shiftAlong<Bin, Item>(
  moves: Moves<Bin, Item>,
  chooser: Chooser<Item>,
  end: Bin,
  cameFrom: ReadonlyMap<Bin, Bin>,
): boolean {
  for (let to = end, from = cameFrom.get(to)!; from !== to; to = from, from = cameFrom.get(to)!) {
    const best = chooser.best(moves.itemsOf(from), item =>
      moves.mayMove(item, from, to) ? [0, moves.drawback(item, from, to)] : undefined,
    );
    if (best === undefined) return false;
    moves.move(best, from, to);
  }
  return true;
}

/** Sorts `order` again after the values of the bins `changed` have changed. */
function reorder<Bin>(order: Bin[], changed: readonly Bin[], valueAt: (bin: Bin) => number): void {
  for (const bin of changed) order.splice(order.indexOf(bin), 1);
  for (const bin of changed)
    order.splice(
      countWhile(order.length, at => valueAt(order[at]!) <= valueAt(bin)),
      0,
      bin,
    );
}
