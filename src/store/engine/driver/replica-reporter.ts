/**
 * Turns the protocol's events about copies, hints and moves into public events, metrics and log
 * lines. Only a member has these events. `reporter.ts` handles all others.
 */
import type { MoveProgress } from '../../../dynamo/protocol/machine/move-progress.ts'
import { watchNamesOf } from '../../../dynamo/protocol/requests/watched.ts'
import { keyWarning } from './key-warning.ts'
import type { Expiry } from './expiry.ts'
import type { SpaceReclaimer } from '../disk/space-reclaimer.ts'
import type { Metrics } from '../../../dynamo/ports/metrics.ts'
import type { Run } from './run.ts'
import { notifyWatchers, type ReplicaEvent, type Watchers } from './reporter.ts'

interface Audience {
  readonly watchers: Watchers
  readonly reclaimer: SpaceReclaimer
  readonly expiry: Expiry
  /** The cache of copies beside the replica, which must know what the replica stores and drops. */
  readonly copies: {
    replicaStored(change: Extract<ReplicaEvent, { type: 'key-changed' }>): void
    replicaDropped(change: Extract<ReplicaEvent, { type: 'key-dropped' }>): void
  }
}

const hintsRefused =
  'An owner refuses copies that this peer holds for it. They are kept and offered again. ' +
  'Its disk may be full, or it may have reached keysMax.'

export function replicaReporter(
  run: Pick<Run, 'events' | 'metrics' | 'options' | 'protocol'>,
  { watchers, reclaimer, expiry, copies }: Audience
): (event: ReplicaEvent) => void {
  const { events, metrics, options, protocol } = run
  const keyChanged = (key: Uint8Array): void => {
    if (watchers.size > 0) for (const name of watchNamesOf(key)) notifyWatchers(watchers, name)
    if (events.hears('key:changed')) events.emit('key:changed', { key: key.slice() })
  }
  let hasWarnedOfKeys = false
  const checkKeys = (): void => {
    const warning = hasWarnedOfKeys ? undefined : keyWarning(protocol.keys, options.keysMax)
    if (warning === undefined) return
    hasWarnedOfKeys = true
    options.logger.warn(warning)
  }
  return event => {
    switch (event.type) {
      case 'key-changed':
        copies.replicaStored(event)
        expiry.stored(event.record)
        checkKeys()
        return keyChanged(event.key)
      case 'key-dropped':
        copies.replicaDropped(event)
        reclaimer.dropped()
        return keyChanged(event.key)
      case 'hint-stored':
        metrics.count('hint.stored')
        return events.emit('hint:stored', { target: event.target, key: event.key.slice() })
      case 'hint-delivered':
        metrics.count('hint.delivered')
        return events.emit('hint:delivered', { target: event.target, key: event.key.slice() })
      case 'hints-refused':
        options.logger.warn(hintsRefused, { owner: event.target, copies: event.count })
        return events.emit('error', {
          code: 'ERR_WRITE_QUORUM',
          message: hintsRefused,
          outcome: 'indeterminate'
        })
      case 'repair-sent':
        metrics.count('repair.sent')
        return events.emit('repair:sent', { target: event.target, key: event.key.slice() })
      // After a long absence, this peer keeps an old copy that may be the last one, and discards
      // one that it takes to have been deleted meanwhile.
      case 'key-kept':
        return metrics.count('absence.kept-keys')
      case 'key-discarded':
        return metrics.count('absence.discarded-keys')
      case 'tombstone-reaped':
        return metrics.count('tombstone.reaped')
      case 'difference-found':
        metrics.count('comparison.repaired', event.copies)
        return events.emit('difference:found', {
          peer: event.peer,
          partition: event.partition,
          copies: event.copies
        })
      case 'progress':
        countMoves(metrics, event.moves)
        return events.emit('moves:progress', event.moves)
    }
  }
}

function countMoves(metrics: Metrics, { give, take }: MoveProgress): void {
  for (const [direction, count] of [
    ['give', give],
    ['take', take]
  ] as const)
    for (const [name, value] of Object.entries(count))
      metrics.gauge(`moves.${direction}.${name}`, Number(value))
}
