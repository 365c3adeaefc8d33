/** A moved entry exists once, with each note and each count that was written beside its moves. */
import { describe, expect, test } from 'vitest'
import { isLong } from '../../../setup/sample.ts'
import { playLimitedWriter, playMoves, type Act, type Story } from './move-histories.ts'

const edits: readonly Act[] = ['note', 'count', 'count', 'move', 'move', 'move', 'link', 'link']
const stories: Record<string, Story> = {
  'edits and moves, through crashes': { acts: [...edits, 'crash'] },
  'beside puts, deletes and undos': { acts: [...edits, ...edits, 'put', 'put', 'undo', 'delete'] },
  'beside resets': { acts: [...edits, 'note', 'reset', 'reset'] },
  'onto taken ids': { acts: edits, sharesId: true },
  'through an archive that lacks a field, with wrong clocks': {
    acts: [...edits, 'note', 'clock'],
    hasArchive: true
  },
  'of a codec': { acts: ['note', 'note', 'move', 'link', 'link', 'crash'], hasCodec: true },
  'of a codec, with many moves': {
    acts: ['note', 'note', 'move', 'move', 'move', 'move', 'link', 'link'],
    hasCodec: true
  }
}
/** Every third seed encrypts. */
const seeds = Array.from({ length: isLong ? 60 : 3 }, (_, index) => index + 1)

const topologies = ['a group', 'a ring', 'clients', 'clients of three servers'] as const

describe.each(topologies)('in %s', topology => {
  describe.each(Object.entries(stories))('%s', (_title, story) => {
    test.each(seeds)('seed %i', async seed => {
      expect(await playMoves(topology, seed, story)).toBeGreaterThan(0)
    })
  })
})

describe.each(['clients', 'clients of three servers'] as const)('in %s', topology => {
  test.each(seeds)("rival movers of a codec's value leave it once, seed %i", async seed => {
    const story = {
      acts: ['note', 'move', 'move', 'link'],
      hasCodec: true,
      hasRivals: true
    } as const
    expect(await playMoves(topology, seed, story)).toBeGreaterThan(0)
  })
})

test.each(seeds)('a writer of one list changes no other by a repair, seed %i', playLimitedWriter)
