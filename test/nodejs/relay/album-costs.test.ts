/** An album may have 16,384 files, so an upload must not walk through all of them again and again. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { AlbumMember, newPhoto } from '../../setup/relay/album-member.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { testRelay } from '../../setup/relay/relay-fixtures.ts'

test("an upload walks through its album's files at most five times", async () => {
  const relay = await testRelay({ mailboxes: { storage: await temporaryFolder(), files: true } })
  const ada = await new AlbumMember(relay.url).join()
  const first = newPhoto()
  await ada.upload(first)
  onTestFinished(() => void vi.restoreAllMocks())
  const spies = [
    vi.spyOn(Map.prototype as Iterable<unknown>, Symbol.iterator as never),
    vi.spyOn(Map.prototype, 'keys'),
    vi.spyOn(Map.prototype, 'values')
  ] as const
  const reply = await ada.upload(newPhoto())
  const walked = spies.flatMap(spy => (spy as { mock: { contexts: unknown[] } }).mock.contexts)
  vi.restoreAllMocks()
  expect(reply.isStored).toBe(true)
  const walks = walked.filter(map => map instanceof Map && map.has(first.name)).length
  expect(walks).toBeGreaterThan(0)
  expect(walks).toBeLessThanOrEqual(5)
})
