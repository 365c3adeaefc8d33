/**
 * Tells a *script* with a folder from a server. Say that Ada's import joins her three servers once.
 * As a durable member it would own keys for ever, since no server is evicted for being away. So a
 * new folder that joins a ring is a device, unless the program describes a server.
 *
 * In a group, a nightly script and an always-on copy have the same options. Such a folder stays
 * durable, since the members may count on it. It only ends as a script does, by a last delivery.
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

/**
 * The options of a peer that has not named its kind. `last` is its stored member record, by which a
 * folder stays what its first run has made it.
 */
export function withScriptDefaults(
  options: CheckedPeerOptions,
  last: MemberRecord | undefined
): CheckedPeerOptions {
  const hasFolder = options.durable && typeof options.storage === 'string'
  if (!hasFolder) return options
  if (isFullyReplicated(options))
    return options.relays.length > 0 ? { ...options, isScript: true } : options
  const isDevice = last === undefined ? options.join.length > 0 : !last.durable
  return isDevice
    ? { ...options, durable: false, weight: 1, isStandby: true, isScript: true }
    : options
}
