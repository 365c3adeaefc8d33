/** The hints of a client. Only 817c4ac made them, for its offline writes. */
import { toMapKey } from '../../core/bytes.ts'
import { all, spawn } from '../../protocol/machine/task.ts'
import type { Run } from './run.ts'

type Parts = Pick<Run, 'ringPeer' | 'driver'>

export function hintedKeys({ ringPeer }: Parts): readonly Uint8Array[] {
  const hints = [...ringPeer.hints.targets.values()].flatMap(target => [...target.hints.values()])
  return [...new Map(hints.map(({ key }) => [toMapKey(key), key])).values()]
}

/** Deletes the hints of these keys, and the copies that they stand for. */
export function dropHints(
  { ringPeer, driver }: Parts,
  keys: readonly Uint8Array[]
): Promise<unknown> {
  const dropAll = all(keys, key => ringPeer.hints.giveUp(key))
  return new Promise((resolve, reject) => driver.begin(() => spawn(dropAll, resolve), reject))
}
