/** One link of a group: the calls to its album, and what the relay has promised by its answers. */
import assert from 'node:assert/strict'
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha256 } from '../../../../src/dynamo/core/bytes/hash.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { Album as DeviceAlbum } from '../../../../src/relay-formats/album-port.ts'
import { encodeStatement, partAction, signedBody } from '../../../../src/relay-formats/album.ts'
import type { Statement, StatementAnswer } from '../../../../src/relay-formats/album.ts'
import type { Album } from '../../../../src/relay/albums/album.ts'
import { dayMs } from '../../../../src/relay/albums/limits.ts'
import { encodeHeader } from '../../../../src/relay-formats/envelope.ts'
import { mailboxKeys, type MailboxKeys } from '../../../../src/store/mailbox/format/keys.ts'
import { listingDigest } from '../../../../src/relay-formats/listing.ts'
import type { Photo } from '../../../setup/relay/album-member.ts'
import { graceDays, type Site } from './site.ts'

const reasonOf = (error: unknown): unknown => isStoreError(error) && error.details['reason']

export class Link implements Pick<DeviceAlbum, 'state' | 'declare'> {
  readonly keys: MailboxKeys
  readonly #site: Site
  readonly #links: readonly Link[]
  /** For each acknowledged file, when a statement first did without it. */
  readonly #promises = new Map<string, number>()
  /** The statements that were sent and not answered. They may have taken effect, or may yet. */
  readonly #inDoubt = new Set<{ readonly needed: readonly string[]; readonly wallMs: number }>()

  constructor(site: Site, secret: string, links: readonly Link[]) {
    this.keys = mailboxKeys(secret, 'flat')
    this.#site = site
    this.#links = links
  }

  /** The files that the relay must serve now. */
  get promised(): readonly string[] {
    const earliestMs = this.#site.wallMs - graceDays * dayMs
    const sinceMs = (name: string, markedMs: number): number =>
      Math.min(
        markedMs,
        ...[...this.#inDoubt].flatMap(s => (s.needed.includes(name) ? [] : s.wallMs))
      )
    return [...this.#promises].flatMap(([name, ms]) => (sinceMs(name, ms) > earliestMs ? name : []))
  }

  /** The disk has lost this file, or all. */
  excuse(name?: string): void {
    if (name === undefined) this.#promises.clear()
    else this.#promises.delete(name)
  }

  /** Reads the mailbox, and refills it with an empty segment if the relay has none. */
  async open(): Promise<void> {
    const mailbox = this.#site.process.mailboxes.mailbox(this.keys.id)
    if ((await mailbox.list(''))?.length !== 0) return
    const digests = { previousDigest: listingDigest([]), keptDigest: listingDigest([]) }
    const header = encodeHeader({ number: 1, ...digests, replaces: [], usesReserve: false })
    const signature = ed25519.sign(sha256(header), this.keys.signingKey as Uint8Array)
    await mailbox.append(Buffer.concat([header, signature]))
  }

  state(): ReturnType<DeviceAlbum['state']> {
    return this.#use(album => album.state())
  }

  async declare(statement: Statement): Promise<StatementAnswer | 'conflict'> {
    const needed = statement.isErased === true ? [] : statement.needed
    const sent = { needed, wallMs: this.#site.wallMs }
    const earlier = [...this.#inDoubt].filter(({ wallMs }) => wallMs < sent.wallMs)
    const sources = this.#links.filter(
      link => link === this || statement.from.includes(link.keys.id)
    )
    const owed = sources.flatMap(link => link.promised)
    const body = signedBody(this.keys, 'statement', encodeStatement(statement))
    this.#inDoubt.add(sent)
    const answer = await this.#use(album => album.acceptStatement(body, '')).catch(
      (error: unknown) => {
        if (reasonOf(error) !== 'version') throw error
      }
    )
    this.#inDoubt.delete(sent)
    if (answer === undefined) return 'conflict'
    for (const name of answer.missing)
      assert(!owed.includes(name), `MISSING: a statement has not found ${name}`)
    for (const settled of [...earlier, sent]) {
      this.#inDoubt.delete(settled)
      for (const [name, markedMs] of this.#promises)
        if (!settled.needed.includes(name))
          this.#promises.set(name, Math.min(markedMs, settled.wallMs))
    }
    for (const name of needed) if (!answer.missing.includes(name)) this.#promise(name)
    return answer
  }

  /** Sends at most `parts` parts. Resolves to true once the relay has acknowledged the file. */
  async upload({ name, bytes }: Photo, partBytes: number, parts: number): Promise<boolean> {
    let state = await this.#use(album => album.uploadState(name, ''))
    for (let sent = 0; !state.isStored && sent < parts; sent++) {
      const { offset } = state
      const part = bytes.subarray(offset, offset + partBytes)
      const body = signedBody(this.keys, partAction(name, offset), part)
      state = await this.#use(album => album.acceptPart(name, offset, body, ''))
    }
    if (state.isStored) this.#promise(name)
    return state.isStored
  }

  /** False if the relay says that the file is missing. */
  serves({ name, bytes }: Photo): Promise<boolean> {
    return this.#use(async album => {
      const chunks: Uint8Array[] = []
      const next = await album.read(name, 0)
      for (let chunk = await next(); chunk; chunk = await next()) chunks.push(chunk)
      assert(
        Buffer.concat(chunks).equals(bytes),
        `ALTERED: the relay serves other bytes for ${name}`
      )
      return true
    }).catch((error: unknown) => {
      if (reasonOf(error) !== 'missing') throw error
      return false
    })
  }

  /** A statement that did without the file on this same day may have come after this answer. */
  #promise(name: string): void {
    const isMarkedToday = this.#promises.get(name) === this.#site.wallMs
    if (!isMarkedToday) this.#promises.set(name, Infinity)
  }

  #use<Result>(work: (album: Album) => Promise<Result>): Promise<Result> {
    return this.#site.process.albums.use(this.keys.id, work)
  }
}
