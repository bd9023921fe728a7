// ---- Which waiting job of the imitated node is next ----
//
// Heaps keep a lease from looking at every job, which would make a `drain` quadratic.

/** What decides a job's turn. After a change to any of it, the job has to be put in again. */
export interface Turn {
  id: string
  queue: string
  type: string
  priority: number
  runAt: number
  /** Orders it among the due jobs of its priority. Default: `runAt`. */
  place?: number
  /** It goes before the jobs of every priority. */
  keepsPlace: boolean
}

type TurnOrder = (a: Turn, b: Turn) => number

const byId: TurnOrder = (a, b) => a.id < b.id ? -1 : 1
const byTime: TurnOrder = (a, b) => a.runAt - b.runAt || byId(a, b)
const byPlace: TurnOrder = (a, b) => (a.place ?? a.runAt) - (b.place ?? b.runAt) || byId(a, b)
export const byTurn: TurnOrder = (a, b) => a.keepsPlace || b.keepsPlace
  ? Number(b.keepsPlace) - Number(a.keepsPlace) || byId(a, b) : b.priority - a.priority || byPlace(a, b)

/** A binary heap from which any turn can be removed. */
class TurnHeap {
  private readonly order: TurnOrder
  private readonly turns: Turn[] = []
  private readonly indexes = new Map<Turn, number>()

  constructor(order: TurnOrder) {
    this.order = order
  }

  get first(): Turn | undefined {
    return this.turns[0]
  }

  add(turn: Turn): void {
    this.settle(turn, this.turns.push(turn) - 1)
  }

  /** False: the turn is not in this heap. */
  remove(turn: Turn): boolean {
    const index = this.indexes.get(turn)
    if (index === undefined) return false
    this.indexes.delete(turn)
    const last = this.turns.pop()!
    if (last !== turn) this.settle(last, index)
    return true
  }

  /** Moves a gap at `index` up or down until the turn fits into it. */
  private settle(turn: Turn, index: number): void {
    const { turns, order } = this
    for (;;) {
      const parent = (index - 1) >> 1
      const left = 2 * index + 1
      const child = left + 1 < turns.length && order(turns[left + 1]!, turns[left]!) < 0 ? left + 1 : left
      const goesUp = index > 0 && order(turn, turns[parent]!) < 0
      const goesDown = child < turns.length && order(turns[child]!, turn) < 0
      if (!goesUp && !goesDown) return this.place(turn, index)
      const next = goesUp ? parent : child
      this.place(turns[next]!, index)
      index = next
    }
  }

  private place(turn: Turn, index: number): void {
    this.turns[index] = turn
    this.indexes.set(turn, index)
  }
}

export class ImitatedTurns {
  private readonly turns = new Map<string, Turn>()
  /** Those that were not yet due at the last look. */
  private readonly later = new TurnHeap(byTime)
  /** By type and queue. No heap is empty. */
  private readonly due = new Map<string, Map<string, TurnHeap>>()

  put(turn: Turn): void {
    this.remove(turn.id)
    this.turns.set(turn.id, turn)
    this.later.add(turn)
  }

  remove(id: string): void {
    const turn = this.turns.get(id)
    this.turns.delete(id)
    if (!turn || this.later.remove(turn)) return
    const queues = this.due.get(turn.type)!
    const heap = queues.get(turn.queue)!
    heap.remove(turn)
    if (!heap.first) queues.delete(turn.queue)
  }

  /** The id of the next job among the due ones of these types or all, in one queue or in all. */
  next(now: number, types: string[] | undefined, queue?: string): string | undefined {
    while (this.later.first && this.later.first.runAt <= now) this.makeDue(this.later.first)
    for (;;) {
      const heaps = (types ?? [...this.due.keys()]).flatMap(type => this.heapsOf(type, queue))
      const [turn] = heaps.map(heap => heap.first!).sort(byTurn)
      if (!turn || turn.runAt <= now) return turn?.id
      // The test has set `Date` back.
      this.put(turn)
    }
  }

  /** The id of the next due job of these types, for each queue that has one. */
  nextOfEachQueue(now: number, types: string[]): string[] {
    this.next(now, [])
    const queues = new Set(types.flatMap(type => [...this.due.get(type)?.keys() ?? []]))
    return [...queues].flatMap(queue => this.next(now, types, queue) ?? [])
  }

  private heapsOf(type: string, queue: string | undefined): TurnHeap[] {
    const queues = this.due.get(type)
    if (queue === undefined) return [...queues?.values() ?? []]
    const heap = queues?.get(queue)
    return heap ? [heap] : []
  }

  private makeDue(turn: Turn): void {
    const queues = this.due.get(turn.type) ?? new Map<string, TurnHeap>()
    const heap = queues.get(turn.queue) ?? new TurnHeap(byTurn)
    this.due.set(turn.type, queues.set(turn.queue, heap))
    this.later.remove(turn)
    heap.add(turn)
  }
}
