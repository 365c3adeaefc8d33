/**
 * A member's *placement* is its weight and its zone. While copies move to a new placement, the
 * member's record also names the former placement, by which the serving ring is still computed.
 *
 * The signed member record cannot get a new field for that, because peers of earlier releases
 * refuse a record with an unknown field. So the former placement is encoded as the record's last
 * address. For example, `/former/4/6575` has the weight 4 and the zone `eu`, which is `6575` in
 * hexadecimal.
 */
import { fromHex, toHex } from '../bytes/bytes.ts'
import { decodeUtf8, encodeUtf8 } from '../bytes/codec.ts'

export interface Placement {
  readonly weight: number
  readonly zone: string | undefined
}

export function addressOfFormer({ weight, zone = '' }: Placement): string {
  return `/former/${weight}/${toHex(encodeUtf8(zone))}`
}

/** Decodes a former placement, or returns `undefined` for an ordinary address. */
export function formerOfAddress(address = ''): Placement | undefined {
  const [, weight, hex] = /^\/former\/([1-9]\d?)\/((?:[\da-f]{2})*)$/.exec(address) ?? []
  const bytes = hex === undefined ? undefined : fromHex(hex)
  const zone = bytes && decodeUtf8(bytes)
  if (zone === undefined) return undefined
  return { weight: Number(weight), zone: zone === '' ? undefined : zone }
}
