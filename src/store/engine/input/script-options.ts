/**
 * Tells a *script* with a folder from a server. Say that Ada's import joins her three servers once.
 * As a durable member it would own keys for ever, since no server is evicted for being away. So a
 * new folder that joins a ring is a device, unless the program describes a server. So is a folder
 * that has only ever run alone, and then joins (`../disk/lone-folder.ts`).
 *
 * The same holds for a new folder in a group. If Ben's phone took Ada's import for a server, its
 * `sent()` would wait for that import for ever. A folder that is stored as durable stays so, since
 * it may be an always-on copy. But it may be an earlier release's script too, so it ends as a script
 * does, by a last delivery.
 */
import type { MemberRecord } from '../../../dynamo/core/members/member-record.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import type { PeerOptions } from '../../api/options.ts'
import type { CheckedPeerOptions } from './options.ts'

const serverOptions = ['listen', 'announce', 'zone', 'weight', 'durable'] as const

/** True if the program has named an option that says what kind of peer this is. */
export function namesItsKind(options: PeerOptions): boolean {
  return serverOptions.some(name => options[name] !== undefined)
}

/** For a peer that has not named its kind: true under Node.js, unless its storage is in memory. */
export function hasFolder({ durable, storage }: CheckedPeerOptions): boolean {
  return durable && typeof storage === 'string'
}

/**
 * The options of a peer that has not named its kind. `last` is its stored member record, by which a
 * folder stays what its first run has made it.
 */
export function withScriptDefaults(
  options: CheckedPeerOptions,
  last: MemberRecord | undefined
): CheckedPeerOptions {
  if (!hasFolder(options)) return options
  if (isFullyReplicated(options)) {
    if (options.relays.length === 0) return options
    // A cluster with an authority is no group, and its full replicas are its servers.
    return last?.durable === true || options.authorities.length > 0
      ? { ...options, isScript: true }
      : { ...options, durable: false, weight: 1, isScript: true }
  }
  const isDevice = last === undefined ? options.join.length > 0 : !last.durable
  return isDevice
    ? { ...options, durable: false, weight: 1, isStandby: true, isScript: true }
    : options
}
