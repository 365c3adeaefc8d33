/**
 * Fetches and verifies single records and manifests of one list's history (`record.ts`).
 *
 * They lie in ordinary lists of the group, so any member can write anything there. An item may also
 * have several siblings, of which at most one fits its id. Whatever is missing, malformed or forged
 * is `undefined` here.
 */
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { recordListOf } from '../../store/support/history-lists.ts'
import type { GroupSigning } from '../people/cards/signing.ts'
import { claimInOne, verifyRecordOne } from './earlier-releases/format-one.ts'
import { verifyManifest, type Manifest } from './manifest.ts'
import { decodeBody, firstPartOf, fitsId, idInItem, prefixOf, type Verified } from './record.ts'
import type { RecordSource } from './recorded-list.ts'

type Siblings = readonly SiblingInfo[]

/** What a record says, whoever has signed it. */
export type Claim = Pick<Verified, 'body' | 'manifest'>

export class StoredRecords {
  readonly #signing: GroupSigning
  /** Caches of signature checks. An id has the hash of the signed bytes, so none gets stale. */
  readonly #manifests = new RecentMap<string, Manifest>(2000)
  readonly #verdicts = new RecentMap<string, Promise<boolean>>(20_000)
  /** The records of a page are verified at once, and mostly share a manifest. */
  readonly #fetching = new Map<string, Promise<Manifest | undefined>>()

  constructor(signing: GroupSigning) {
    this.#signing = signing
  }

  /** A caller that has read the item passes its siblings, here and below. */
  async record(list: RecordSource, item: string, read?: Siblings): Promise<Verified | undefined> {
    const id = idInItem(item)
    const recordList = recordListOf(list.name, 'entry')
    for (const { bytes, expiresAt } of await valuesOf(list, recordList, item, read)) {
      const claim = await claimIn(list, item, bytes)
      const manifest = claim && (await this.manifest(list, claim.manifest))
      if (claim === undefined || manifest === undefined) continue
      const listed = claim.body.type === 'deleted' ? manifest.deletes : manifest.others
      if (listed.includes(item)) return { id, user: manifest.user, expiresAt, ...claim }
    }
    return undefined
  }

  async manifest(list: RecordSource, id: string, read?: Siblings): Promise<Manifest | undefined> {
    const name = id + list.name
    const known = this.#manifests.get(name) ?? this.#fetching.get(name)
    if (known !== undefined) return known
    const fetching = this.#fetchManifest(list, id, read).finally(() => this.#fetching.delete(name))
    this.#fetching.set(name, fetching)
    const manifest = await fetching
    if (manifest !== undefined) this.#manifests.set(name, manifest)
    return manifest
  }

  async #fetchManifest(
    list: RecordSource,
    id: string,
    read: Siblings | undefined
  ): Promise<Manifest | undefined> {
    const place = { origin: this.#signing.origin, list: list.name }
    for (const { bytes } of await valuesOf(list, recordListOf(list.name, 'time'), id, read)) {
      const manifest = await verifyManifest({ id, bytes }, place, this.#signing.verify)
      if (manifest !== undefined) return manifest
    }
    return undefined
  }

  /** A record of format 1, whose item ends in its `id`. */
  async recordOne(
    list: RecordSource,
    [recordList, item]: readonly [string, string],
    id: string,
    read?: Siblings
  ): Promise<Verified | undefined> {
    const place = { origin: this.#signing.origin, list: list.name }
    for (const { bytes, expiresAt } of await valuesOf(list, recordList, item, read)) {
      const record = await verifyRecordOne(id, bytes, place, (...signed) => {
        const verdict = this.#verdicts.get(id + list.name) ?? this.#signing.verify(...signed)
        this.#verdicts.set(id + list.name, verdict)
        return verdict
      })
      if (record !== undefined) return { id, ...record, expiresAt }
    }
    return undefined
  }
}

/** Reads an item of the list by entry, without its signature. */
export async function claimOf(
  list: RecordSource,
  format: 1 | 2,
  item: string,
  read: Siblings
): Promise<Claim | undefined> {
  const recordList = recordListOf(list.name, 'entry', format)
  for (const { bytes } of await valuesOf(list, recordList, item, read)) {
    const claim = format === 1 ? claimInOne(item, bytes) : await claimIn(list, item, bytes)
    if (claim !== undefined) return claim
  }
  return undefined
}

async function claimIn(
  list: RecordSource,
  item: string,
  bytes: Uint8Array
): Promise<Required<Claim> | undefined> {
  const { manifest, further, part } = firstPartOf(bytes)
  const encoded = further === 0 ? part : await withFurtherParts(list, item, part, further)
  // The hash of a large record fills a task by itself.
  const slice = further === 0 ? undefined : list.newTimeSlice()
  if (!fitsId(idInItem(item), encoded)) return undefined
  await slice?.pauseIfOver()
  const body = decodeBody(encoded)
  return body && item.startsWith(prefixOf(body.entry)) ? { body, manifest } : undefined
}

/** The values of an item that can be decrypted. */
async function valuesOf(
  list: RecordSource,
  recordList: string,
  item: string,
  read?: Siblings
): Promise<readonly { readonly bytes: Uint8Array; readonly expiresAt: number }[]> {
  const siblings = read ?? (await list.get(recordList, item))?.siblings ?? []
  return siblings.flatMap(({ value, expiresAt = Infinity }) => {
    const bytes = value && list.openRecord(recordList, item, value)
    return bytes === undefined ? [] : [{ bytes, expiresAt }]
  })
}

async function withFurtherParts(
  list: RecordSource,
  item: string,
  first: Uint8Array,
  further: number
): Promise<Uint8Array> {
  const parts = [first]
  for (let number = 1; number <= further; number++) {
    const [part] = await valuesOf(list, recordListOf(list.name, 'part'), item + number.toString(16))
    if (part !== undefined) parts.push(part.bytes)
  }
  return concatBytes(...parts)
}
