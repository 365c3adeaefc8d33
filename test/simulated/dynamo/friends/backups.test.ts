/** A backup makes a new device whole only if the device that wrote it was whole. */
import { expect, test } from 'vitest'
import type { Peer } from '../../../../src/entry/public.ts'
import { collected } from '../../../setup/collected.ts'
import { threeFriends } from '../../../setup/groups/visiting-group.ts'

const backupOf = async (peer: Peer) => Buffer.concat(await collected(peer.export()))
const firstSyncOf = async (peer: Peer) => peer.group().snapshot().firstSync

test.each([
  { hasMetAda: false, firstSync: 'none' },
  { hasMetAda: true, firstSync: 'complete' }
])(
  "Ben's new phone says $firstSync after his backup, as his old one did",
  async ({ hasMetAda, firstSync }) => {
    const { group, ada } = threeFriends()
    await group.visit([ada], peer => peer.put('title', null, 'Wedding'))
    const [ben, newPhone] = [group.invite(), group.invite()]
    if (hasMetAda) await group.meet(ada, ben)
    await group.visit([ben], peer => peer.put('rings', null, 'open'))
    expect(await group.visit([ben], firstSyncOf)).toBe(firstSync)
    const backup = await group.visit([ben], backupOf)
    await group.visit([newPhone], peer => peer.import(backup))
    expect(await group.visit([newPhone], firstSyncOf)).toBe(firstSync)
    expect((await group.visit([newPhone], peer => peer.get('rings'))).texts).toEqual(['open'])
  }
)
