/**
 * Warnings about guarantees that a ring cannot meet with its members. They are never errors: a
 * single tab is a valid cluster.
 */
import { counted } from '../text/counted.ts'
import type { Placement } from './placement.ts'
import type { RingMember, RingOptions } from './ring-options.ts'

/**
 * The warnings about a computed ring, the gravest first; none for a ring that keeps all its
 * promises.
 */
export function ringWarnings(
  members: readonly RingMember[],
  options: Required<RingOptions>,
  placement: Placement
): { readonly warnings: readonly string[]; readonly warningCodes: readonly string[] } {
  const byCode = Object.entries({
    WARN_FEW_MEMBERS: memberWarnings(members, options),
    WARN_FEW_DURABLE: durableWarnings(members, options),
    WARN_ZONES: zoneWarnings(members, placement)
  })
  return {
    warnings: Object.freeze(byCode.flatMap(([, texts]) => texts)),
    warningCodes: Object.freeze(byCode.flatMap(([code, texts]) => texts.map(() => code)))
  }
}

function memberWarnings(members: readonly RingMember[], options: Required<RingOptions>): string[] {
  if (members.length === 0)
    return [
      'No member stores data (all weights are 0 or there are no members), ' +
        'so no partition has an owner.'
    ]
  if (members.length >= options.replicas) return []
  return [
    `Only ${counted(members.length, 'member stores', 'members store')} data, ` +
      `so partitions have ${counted(members.length, 'owner', 'owners')} instead of ` +
      `${options.replicas}.`
  ]
}

function durableWarnings(members: readonly RingMember[], options: Required<RingOptions>): string[] {
  const durable = members.filter(member => member.durable).length
  if (durable >= Math.min(options.durableOwners, members.length)) return []
  if (durable === 0)
    return ['No member is durable: when all tabs are closed, nobody keeps the data.']
  return [
    `Only ${counted(durable, 'member is', 'members are')} durable, ` +
      `so partitions have ${counted(durable, 'durable owner', 'durable owners')} instead of ` +
      `${options.durableOwners}.`
  ]
}

function zoneWarnings(members: readonly RingMember[], placement: Placement): string[] {
  const { owners, zones, partitions } = placement.peers
  if (members.every(member => member.zone === undefined)) return []
  // If there are no more zones than owners, each zone should have an owner of every partition, and
  // `zones.complete` lists those zones. With more zones than owners, it is empty.
  const count = zones.complete.size
  const perZone = Math.ceil(owners / zones.complete.size)
  const few =
    `Only ${counted(count, 'zone', 'zones')} for ${owners} owners, ` +
    `so a partition may have ${perZone} owners in one zone.`
  const warnings = [
    ...(count > 0 && count < owners ? [few] : []),
    ...lackingWarnings(members, placement)
  ]
  // A partition is *crowded* if its owners are not spread over the zones as they should be. That is
  // reported only if no warning above has already explained it.
  const crowded = placement.crowded()
  if (warnings.length > 0 || crowded === 0) return warnings
  return [
    `${crowded} of ${partitions} partitions have several owners in one zone: the other zones have too little weight, or too few durable peers. ` +
      `The smallest is ${smallestZone(members)}.`
  ]
}

/**
 * Returns one warning for each zone that should have an owner of every partition, but has none for
 * some of them.
 */
function lackingWarnings(members: readonly RingMember[], placement: Placement): string[] {
  const { zones, partitions } = placement.peers
  return [...zones.complete].flatMap(zone => {
    const name = members[zones.of.indexOf(zone)]?.zone
    const lacking = placement.lackingZone(zone)
    if (name === undefined || lacking === 0) return []
    return [
      `${lacking} of ${partitions} partitions have no owner in zone ${JSON.stringify(name)}: its peers would own more than 1.67 times their share, ` +
        'or the durable owners are all elsewhere. Give the zone more weight or more durable peers.'
    ]
  })
}

/** The named zone with the least weight. */
function smallestZone(members: readonly RingMember[]): string {
  const weights = new Map<string, number>()
  for (const { zone, weight } of members)
    if (zone !== undefined) weights.set(zone, (weights.get(zone) ?? 0) + weight)
  const [smallest] = [...weights].sort(
    ([nameA, a], [nameB, b]) => a - b || (nameA < nameB ? -1 : 1)
  )
  return `zone ${JSON.stringify(smallest?.[0])}`
}
