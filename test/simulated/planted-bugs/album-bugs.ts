/** Bugs of a relay's albums, and of the statements that a device sends to them. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/groups/files/albums.test.ts'

export const albumBugs: readonly PlantedBug[] = [
  {
    name: 'files-deleted-without-grace',
    breaks: 'an undo has lost its photo',
    file: 'relay/albums/statement-rule.ts',
    find: 'wallMs - limits.graceDays * dayMs',
    replace: 'wallMs - dayMs',
    foundBy
  },
  {
    name: 'needed-file-stays-marked',
    breaks: 'a photo that came back by an undo is deleted',
    file: 'relay/albums/statement-rule.ts',
    find: 'file.markedMs === undefined ? file : revived(file)',
    replace: 'file',
    foundBy
  },
  {
    name: 'file-marked-by-the-members-date',
    breaks: 'a member with a wrong date deletes a photo at once',
    file: 'relay/albums/statement-rule.ts',
    find: 'markedMs: wallMs }',
    replace: 'markedMs: Math.min(wallMs, statement.wallMs) }',
    foundBy
  },
  {
    name: 'lent-bytes-are-deleted',
    breaks: "the old link's album takes the new one's photos with it",
    file: 'relay/albums/sharing.ts',
    find: 'isListed(file) || listed.has(name)',
    replace: 'isListed(file)',
    foundBy
  },
  {
    name: 'lost-file-stays-listed',
    breaks: 'no member puts back a photo that the disk has lost',
    file: 'relay/albums/stored-album.ts',
    find: '.every(path => found.has(path))',
    replace: '.every(path => found.has(path) || data.length > 0)',
    foundBy
  },
  {
    name: 'album-garbage-stays',
    breaks: 'what a crash has left stays in the bucket for ever',
    file: 'relay/albums/stored-album.ts',
    find: 'await bucket.delete(garbage)',
    replace: 'await bucket.delete([])',
    foundBy
  },
  {
    name: 'album-commit-not-fenced',
    breaks: 'a superseded relay acknowledges a file that its successor lacks',
    file: 'relay/albums/stored-album.ts',
    find: 'encodeHead(record, base))\n    await fence.confirm()',
    replace: 'encodeHead(record, base))',
    foundBy
  },
  {
    name: 'due-files-are-never-swept',
    breaks: "deleting frees none of the relay's space",
    file: 'groups/files/album-sync.ts',
    find: '!isDue && digest',
    replace: '(isDue || !isDue) && digest',
    foundBy
  }
]
