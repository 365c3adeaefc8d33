/**
 * An in-memory log of the protocol violations that this peer has seen, for the operator. Any part
 * of the protocol may report to it, and `misconduct.ts` lists the kinds. It punishes nobody: only
 * an operator removes a member.
 *
 * The sender of bad data is not always its author. If Ben sends something that an honest peer would
 * have refused, he is the *culprit* (`accuse`). If he may only have passed on what Ada made up, the
 * report says that it came *via* Ben, and names no culprit (`notice`).
 *
 * Repeats of one kind from one peer share a report, which keeps a count, and the first case's
 * `evidence` (a text for the operator) and `key` (the key of the data concerned, if any).
 */
import type { PeerId } from '../../core/identifiers.ts'
import { misconductReportsMax } from '../../core/limits.ts'
import { Machine } from './io.ts'
import type { Misconduct } from './misconduct.ts'

export class Witness extends Machine {
  readonly #reports = new Map<string, Misconduct>()

  get reports(): readonly Misconduct[] {
    return [...this.#reports.values()]
  }

  /** Reports a violation that an honest peer neither commits nor passes on. */
  accuse(kind: Misconduct['kind'], culprit: PeerId, evidence: string, key?: Uint8Array): void {
    this.#add({ kind, culprit, via: culprit, evidence, key })
  }

  /** Reports a violation that `via` may only have passed on. */
  notice(kind: Misconduct['kind'], via: PeerId, evidence: string, key?: Uint8Array): void {
    this.#add({ kind, culprit: undefined, via, evidence, key })
  }

  #add(seen: Omit<Misconduct, 'atMs' | 'count'>): void {
    const name = [seen.kind, seen.via, seen.culprit].join()
    const first = this.#reports.get(name) ?? {
      ...seen,
      key: seen.key?.slice(),
      atMs: this.io.now.wallMs,
      count: 0
    }
    const report = { ...first, count: first.count + 1 }
    this.#reports.set(name, report)
    if (this.#reports.size > misconductReportsMax) {
      // The log is full. Reports that name a culprit are kept longest: the oldest report without
      // one is evicted, or else the oldest of all.
      const all = [...this.#reports]
      const [oldest = name] = all.find(([, { culprit }]) => culprit === undefined) ?? all[0] ?? []
      this.#reports.delete(oldest)
    }
    this.io.count(`misconduct.${seen.kind}`)
    // Only the 1st, 10th, 100th case and so on is emitted as an event, so that a flood of
    // violations does not flood the log too.
    if (Number.isInteger(Math.log10(report.count))) this.io.report({ type: 'misconduct', report })
  }
}
