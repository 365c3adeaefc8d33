/**
 * Months of a flat's photos, with the real rules of the relay and of a device's statements. The
 * entries are a model: a visit uploads its edits, and then has all that the mailbox has.
 *
 * | check      | what must hold                                                                    |
 * | ---------- | --------------------------------------------------------------------------------- |
 * | `LOST`     | An acknowledged file is served until a grace after a statement did without it.    |
 * | `MISSING`  | A statement finds each such file, also under an earlier link.                     |
 * | `ALTERED`  | The relay serves no other bytes.                                                  |
 * | `FORGED`   | The old link signs nothing for the new album.                                     |
 * | `UNHEALED` | After the faults, each needed file that a member has is back at the relay.        |
 * | `LEAK`     | The relay then stores each needed file once, and nothing after the group has left. |
 * | `STUCK`    | No request waits for ever.                                                        |
 */
import assert from 'node:assert/strict'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { eraseAlbum, syncAlbum } from '../../../../src/groups/files/album-sync.ts'
import { encodeStatement, signedBody } from '../../../../src/relay-formats/album.ts'
import { dayMs } from '../../../../src/relay/albums/limits.ts'
import { nameOf, type Photo } from '../../../setup/relay/album-member.ts'
import { Link } from './link.ts'
import { graceDays, idleDaysMax, Site } from './site.ts'

const rounds = 30
const { signal } = new AbortController()

interface Member {
  readonly bytes: Set<Photo>
  readonly unsent: Set<Photo>
  /** True adds or restores an entry, and false deletes it. */
  readonly edits: Map<Photo, boolean>
  /** Her links, newest first. She misses those that came and went during her absence. */
  readonly links: Link[]
  returnsAtMs: number
}

/** A device tries again later. */
function unlessFailure(error: unknown): void {
  if (!isStoreError(error)) throw error
}

export class Story {
  readonly site: Site
  readonly counts = { photos: 0, links: 0, hostileStatements: 0, losses: 0, resent: 0, checked: 0 }
  readonly #random: Prng
  readonly #seed: number
  readonly #photos: Photo[] = []
  readonly #entries = new Set<Photo>()
  readonly #members: readonly Member[]
  /** Also the removed member's own. */
  readonly #links: Link[] = []
  readonly #replaced: Link[] = []
  readonly #hers: Link
  #link: Link

  constructor(seed: number) {
    this.#seed = seed
    this.#random = prng(seed)
    this.site = new Site(this.#random.fork('site'))
    this.#hers = this.#newLink()
    this.#link = this.#newLink()
    this.#members = Array.from({ length: 3 }, () => ({
      bytes: new Set(),
      unsent: new Set(),
      edits: new Map(),
      links: [this.#link],
      returnsAtMs: 0
    }))
  }

  /** Rejects with the first check that fails. */
  async run(): Promise<void> {
    const faultChance = this.#pick([0, 0.004, 0.015])
    for (let round = 0; round < rounds; round++) await this.#round(faultChance)
    for (let visit = 0; visit < 3; visit++) await this.#quietDay(1)
    for (const photo of this.#entries)
      if (this.#members.some(({ bytes }) => bytes.has(photo)))
        assert(await this.#serves(this.#link, photo), `UNHEALED: ${photo.name} has not come back`)
    await this.#checkSpace()
  }

  async #round(faultChance: number): Promise<void> {
    const { site } = this
    site.wallMs += this.#pick([1, 1, 2, 5, 9, 20, 35]) * dayMs
    if (this.#chance(0.08)) await this.#damage()
    if (this.#chance(0.12)) {
      this.#replaced.push(this.#link)
      this.#link = this.#newLink()
      this.counts.links++
    }
    for (const member of this.#members) this.#edit(member)
    const present = this.#members.filter(({ returnsAtMs }) => returnsAtMs <= site.wallMs)
    for (const member of present)
      if (this.#chance(0.15)) member.returnsAtMs = site.wallMs + this.#random.below(60) * dayMs
    site.faultChance = faultChance
    const tasks = [...present.map(each => this.#visit(each, 4)), this.#sabotage(), this.#maintain()]
    await site.run(...tasks.map(task => task.catch(unlessFailure)))
    site.faultChance = 0
    if (this.#chance(0.2)) site.kill()
    await this.#checkPromises()
  }

  #edit({ bytes, unsent, edits }: Member): void {
    if (this.#chance(0.25)) {
      const size = this.#chance(0.02) ? 2 ** 20 + 900 : 1 + this.#random.below(900)
      const content = Buffer.alloc(size, `${this.counts.photos++} of ${this.#seed}, `)
      const photo = { name: nameOf(content), bytes: content }
      if (this.#photos.some(({ name }) => name === photo.name)) return
      this.#photos.push(photo)
      for (const set of [bytes, unsent]) set.add(photo)
      edits.set(photo, true)
    }
    if (this.#photos.length === 0) return
    // A delete, an undo, or an offline edit that brings an entry back.
    if (this.#chance(0.35)) edits.set(this.#pick(this.#photos), this.#chance(0.35))
    // The cache drops a file.
    const dropped = this.#pick(this.#photos)
    if (this.#chance(0.2) && !unsent.has(dropped)) bytes.delete(dropped)
  }

  async #visit(member: Member, parts: number): Promise<void> {
    const link = this.#link
    if (member.links[0] !== link) member.links.unshift(link)
    await link.open()
    for (const [photo, exists] of member.edits)
      if (exists) this.#entries.add(photo)
      else this.#entries.delete(photo)
    member.edits.clear()
    const known = [...this.#entries]
    const earlier = member.links.slice(1)
    const needs = {
      needed: async () => known.map(({ name }) => name),
      from: earlier.map(({ keys }) => keys.id),
      wallMs: () => this.site.wallMs
    }
    await this.#send(member, link, parts)
    const missing = await syncAlbum(link, needs, signal)
    for (const photo of known)
      if (missing.includes(photo.name) && member.bytes.has(photo) && !member.unsent.has(photo)) {
        member.unsent.add(photo)
        this.counts.resent++
      }
    await this.#send(member, link, parts)
    if (earlier[0] !== undefined && this.#chance(0.3)) await this.#erase(earlier[0])
    for (const photo of known)
      if (this.#chance(0.1) && (await link.serves(photo))) member.bytes.add(photo)
  }

  /** A short visit ends an upload halfway. */
  async #send({ unsent }: Member, link: Link, parts: number): Promise<void> {
    for (const photo of unsent) {
      const partBytes = Math.ceil(photo.bytes.length / this.#pick([1, 1, 2, 6]))
      if (await link.upload(photo, Math.min(partBytes, 2 ** 20), parts)) unsent.delete(photo)
    }
  }

  /** The removed member has the replaced links, and a group of her own. */
  async #sabotage(): Promise<void> {
    if (this.#replaced.length === 0 || !this.#chance(0.5)) return
    const old = this.#pick(this.#replaced)
    const link = this.#pick([old, old, this.#hers])
    await link.open()
    const statement = {
      version: (await link.state()).version,
      wallMs: this.#pick([0, 9e15]),
      needed: this.#photos.filter(() => this.#chance(0.3)).map(({ name }) => name),
      from: this.#links.filter(() => this.#chance(0.5)).map(({ keys }) => keys.id),
      ...(this.#chance(0.3) && { isErased: true as const })
    }
    this.counts.hostileStatements++
    await link.declare(statement)
    const { id } = this.#link.keys
    const { version } = await this.#link.state()
    const body = signedBody(
      { ...old.keys, id },
      'statement',
      encodeStatement({ ...statement, version })
    )
    await this.site.process.albums.use(id, album => album.acceptStatement(body, ''))
    assert.fail('FORGED: the new album has taken a statement of the old link')
  }

  /** Empties the bucket, or takes all copies of one file from it. */
  async #damage(): Promise<void> {
    const { site } = this
    const photo =
      this.#photos.length > 0 && this.#chance(0.6) ? this.#pick(this.#photos) : undefined
    const firstChunk = photo?.bytes.subarray(0, 2 ** 20)
    this.counts.losses++
    for (const [path, bytes] of site.objects)
      if (firstChunk?.equals(bytes) ?? true) site.objects.delete(path)
    for (const link of this.#links) link.excuse(photo?.name)
    // Until it has looked at its disk, a relay may acknowledge a file that it has lost.
    site.kill()
    for (let pass = 0; pass < 2; pass++) await this.#maintainAfter(1)
  }

  async #maintain(): Promise<void> {
    const { mailboxes, albums } = this.site.process
    await mailboxes.maintain()
    await albums.maintain()
  }

  async #maintainAfter(days: number): Promise<void> {
    this.site.wallMs += days * dayMs
    await this.site.run(this.#maintain())
  }

  async #quietDay(afterDays: number): Promise<void> {
    await this.#maintainAfter(afterDays)
    for (const member of this.#members) await this.site.run(this.#visit(member, Infinity))
    await this.#checkPromises()
  }

  async #checkPromises(): Promise<void> {
    const { site } = this
    // A late claim can have superseded the newest process, which its operator then restarts.
    await site.run(site.process.mailboxes.maintain().catch(() => site.kill()))
    for (const link of this.#links)
      for (const photo of this.#photos.filter(({ name }) => link.promised.includes(name))) {
        assert(await this.#serves(link, photo), `LOST: ${photo.name} is gone`)
        this.counts.checked++
      }
  }

  async #checkSpace(): Promise<void> {
    const { site } = this
    for (const member of this.#members) member.links.splice(1)
    for (const link of [this.#hers, ...this.#replaced])
      await site.run(link.open().then(() => this.#erase(link)))
    for (const days of [graceDays + 1, 2, 2]) await this.#quietDay(days)
    let neededBytes = 0
    for (const photo of this.#entries)
      if (await this.#serves(this.#link, photo)) neededBytes += photo.bytes.length
    const chunks = site
      .paths('files/')
      .filter(path => /^files\/(parts\/|data\/.*\.\d+$)/.test(path))
    const storedBytes = chunks.reduce((sum, path) => sum + (site.objects.get(path)?.length ?? 0), 0)
    assert.equal(storedBytes, neededBytes, 'LEAK: the bucket has other bytes than the needed ones')
    for (let day = 0; day < idleDaysMax + 2; day++) {
      site.wallMs += dayMs
      await site.run(site.process.mailboxes.maintain())
    }
    for (const days of [1, 8, 2]) await this.#maintainAfter(days)
    assert.deepEqual(site.paths('files/'), [], 'LEAK: objects have outlived their mailboxes')
    assert.equal(site.process.albums.counts.storedBytes, 0, 'LEAK: the quota still counts files')
  }

  #erase(link: Link): Promise<void> {
    return eraseAlbum(link, this.site.wallMs, signal)
  }

  async #serves(link: Link, photo: Photo): Promise<boolean> {
    const served = link.serves(photo)
    await this.site.run(served)
    return served
  }

  #newLink(): Link {
    const link = new Link(this.site, `link ${this.#links.length} of ${this.#seed}`, this.#links)
    this.#links.push(link)
    return link
  }

  #chance(share: number): boolean {
    return this.#random.fraction() < share
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)] as Item
  }
}
