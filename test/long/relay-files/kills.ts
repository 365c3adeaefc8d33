/** Groups upload, and say what they need, while their relay is killed. */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { AlbumMember, newPhoto, type Photo } from '../../setup/relay/album-member.ts'

const [kills, groups] = [20, 6]

export interface Killable {
  readonly url: string
  readonly kill: () => Promise<unknown>
}

interface Group {
  readonly member: AlbumMember
  readonly acknowledged: Photo[]
  unsent: Photo
}

const nextPhoto = (): Photo => newPhoto(randomInt(1, 2 ** randomInt(10, 23)))

/** Each call of `start` is on the same storage. */
export async function killDuringUploads(
  label: string,
  start: () => Promise<Killable>
): Promise<void> {
  let relay = await start()
  const all: Group[] = []
  while (all.length < groups)
    all.push({
      member: await new AlbumMember(relay.url).join(),
      acknowledged: [],
      unsent: nextPhoto()
    })
  let [stored, resumed] = [0, 0]
  for (let round = 0; round < kills; round++) {
    const goal = stored + randomInt(3, 15)
    const reached = Promise.withResolvers<void>()
    const onStored = (): void => (++stored === goal ? reached.resolve() : undefined)
    // `fetch` rejects with a TypeError when the connection breaks.
    const ended = Promise.all(
      all.map(group => assert.rejects(keepUploading(group, onStored), TypeError))
    )
    await Promise.race([reached.promise, ended])
    await relay.kill()
    await ended
    relay = await start()
    for (const { member, acknowledged, unsent } of all) {
      member.relayUrl = relay.url
      for (const photo of acknowledged) assert(await member.reads(photo), `${photo.name} is lost`)
      const { offset = 0 } = await member.ask<{ offset: number }>(`/${unsent.name}?upload`)
      if (offset > 0) resumed++
    }
  }
  await relay.kill()
  console.log(
    `${label}: ${kills} kills lost none of ${stored} acknowledged files; ${resumed} uploads went on where a kill had stopped them`
  )
}

async function keepUploading(group: Group, onStored: () => void): Promise<never> {
  const { member, acknowledged } = group
  for (;;) {
    const reply = await member.upload(group.unsent, randomInt(2 ** 15, 2 ** 19))
    assert(reply.isStored === true, JSON.stringify(reply))
    acknowledged.push(group.unsent)
    group.unsent = nextPhoto()
    onStored()
    if (randomInt(3) === 0)
      assert.deepEqual(await member.needs(acknowledged), { status: 200, missing: [] })
  }
}
