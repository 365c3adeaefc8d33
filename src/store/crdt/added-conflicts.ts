/**
 * Restores an entry's conflicts from an export or a backup, which list each losing value with its
 * writer and its time.
 *
 * A register's value has a *stamp*, a small version vector that says which values it has replaced
 * (`stamps.ts`). The replica ids in that vector are called *runs*. Each restored *loser* gets a
 * new, random run, which no stored stamp names. So no stored value has replaced the loser, and a
 * merge keeps it beside the value that is shown.
 */
import type { Random } from '../../dynamo/ports/random.ts'
import type { Conflict } from '../api/conflicts.ts'
import type { DataType, Dotted } from '../api/data-types.ts'
import type { EditWriter } from './actors.ts'
import { bylineOf, tagOfPeer } from './bylines.ts'
import { registerAt, type Ending } from './conflicts.ts'
import { childOf, latest, REGISTER_NODE, TIME, type DotStore } from './dot-store.ts'
import { edited } from './edit.ts'
import { Runs } from './stamps.ts'
import { withWriters } from './writers.ts'

export type Loser = Omit<Conflict, 'shown'>

/**
 * A made-up earlier value, which each loser's stamp claims to have replaced. A value that equals
 * its field's default and has replaced nothing counts as never set, and is no conflict. So without
 * this claim, a losing empty text would not be restored.
 */
const firstValue: Dotted = ['', 0, 1, '0']

/** The store with these losers. It leaves out those whose path leads to no register. */
export function withLosers(
  type: DataType<unknown>,
  store: DotStore,
  losers: readonly Loser[],
  writer: EditWriter,
  random: Random
): DotStore {
  const value = type.read(store.root)
  const stamped = ({ value, writer: peerId = '', wallTimeMs }: Loser): Dotted =>
    new Runs(random).stamp(tagOfPeer(peerId), 0, store.version, {
      json: JSON.stringify(value),
      // The time must be after that of `firstValue`. It must also be before that of this edit, so
      // that the shown value wins if it is written again below.
      timeMs: Math.max(Math.min(wallTimeMs, writer.wallMs - 1), 2),
      replaced: [firstValue]
    })
  const paths = new Map(losers.map(({ path }) => [JSON.stringify(path), path]))
  const endings = [...paths].flatMap(([name, path]): Ending[] => {
    const register = registerAt(type, store.root, path)
    if (register === undefined) return []
    const { values } = childOf(register.node, REGISTER_NODE)
    const winner = latest(values) as Dotted
    const added = losers.filter(each => JSON.stringify(each.path) === name).map(stamped)
    const valuesAfter: Ending['valuesAfter'] = ({ stamp, wallMs }) => {
      if (added.every(each => each[TIME] < winner[TIME])) return [...values, ...added]
      // The shown value is older than a loser, so it is written again in order to stay shown.
      const json = JSON.stringify(register.type.read(register.node))
      const renewed = stamp?.({ json, timeMs: wallMs, replaced: [winner] })
      return renewed ? [...values.filter(each => each !== winner), ...added, renewed] : values
    }
    return [{ nodeNames: register.nodeNames, isDismissal: false, valuesAfter }]
  })
  const after = edited(type, store, store.version, value, { ...writer, endings })
  return withWriters(
    after,
    losers.flatMap(loser => (loser.writer === undefined ? [] : bylineOf(loser.writer)))
  )
}
