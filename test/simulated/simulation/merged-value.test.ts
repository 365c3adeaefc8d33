/**
 * The model of the runs with devices allows what the data types promise, and nothing else. Each
 * case is a story with its edits.
 */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { blankValue, marksIn, type Change, type Value } from '../../stories/devices/app.ts'
import { Edits, type Author, type Edit } from '../../stories/devices/edits.ts'
import { unexplained } from '../../stories/devices/merged-value.ts'

const place = { list: 'carts', id: 'ours' } as const
const onlyTabOf = (device: string): Author => ({ device: device as PeerId, tab: device })
const [laptop, phone] = [onlyTabOf('laptop'), onlyTabOf('phone')]

class Story {
  readonly edits = new Edits()
  readonly first = this.edit({ title: '', done: false, amount: 10 })

  /**
   * An edit, a second after the one before it, that is made to these edits and to all that they
   * were made to.
   */
  edit(change: Change, ...onTopOf: readonly Edit[]): Edit {
    const edit = this.edits.add(laptop, place, 'update', 1000 * this.edits.all.length)
    return Object.assign(edit, {
      change,
      madeAtMs: edit.calledAtMs,
      saw: new Set(onTopOf.flatMap(each => [each, ...each.saw]))
    })
  }

  allows(fields: Partial<Value>, areClocksRight = true): boolean {
    return (
      unexplained(
        { ...blankValue('carts', 1), amount: 10, ...fields },
        this.edits.all,
        areClocksRight
      ).length === 0
    )
  }
}

test('concurrent counts add up, each exactly once', () => {
  const story = new Story()
  story.edit({ addToCount: 2 }, story.first)
  story.edit({ addToCount: 3 }, story.first)
  expect([2, 3, 5, 7].filter(count => story.allows({ count }))).toEqual([5])
})

test('of two concurrent titles the later wins, and either may win where a clock is wrong', () => {
  const story = new Story()
  story.edit({ title: 'early' }, story.first)
  story.edit({ title: 'late' }, story.first)
  expect(['', 'early', 'late'].filter(title => story.allows({ title }))).toEqual(['late'])
  expect(['', 'early', 'late'].filter(title => story.allows({ title }, false))).toEqual([
    'early',
    'late'
  ])
})

test('a tag stays exactly if some add of it was not seen by a removal', () => {
  const story = new Story()
  const added = story.edit({ addTag: 'new' }, story.first)
  story.edit({ removeTag: 'new' }, added)
  expect([story.allows({ tags: [] }), story.allows({ tags: ['new'] })]).toEqual([true, false])
  story.edit({ addTag: 'new' }, added)
  expect([story.allows({ tags: [] }), story.allows({ tags: ['new'] })]).toEqual([false, true])
})

test('an edit that wins over the removal of its key leaves what its writer saw', () => {
  const story = new Story()
  const four = story.edit(
    { addToGood: { name: 'eggs', by: -2 } },
    story.edit({ addToGood: { name: 'eggs', by: 6 } }, story.first)
  )
  story.edit({ removeGood: 'eggs' }, four)
  expect([story.allows({ goods: {} }), story.allows({ goods: { eggs: 4 } })]).toEqual([true, false])
  story.edit({ addToGood: { name: 'eggs', by: -1 } }, four)
  expect([-3, -1, 3, 4, 5].filter(eggs => story.allows({ goods: { eggs } }))).toEqual([3])
})

test('an upgrade is that of one amount that somebody wrote', () => {
  const story = new Story()
  story.edit({ addToStock: 1 }, story.first)
  story.edit({ amount: 12 }, story.first)
  expect([1, 10, 11, 13, 23].filter(stock => story.allows({ amount: 12, stock }))).toEqual([11, 13])
})

test('a delete cannot have seen what another device wrote while either was cut off', () => {
  const edits = new Edits()
  const before = edits.add(laptop, place, 'update', 1000)
  edits.cutOff(phone.device, 2000)(5000)
  const meanwhile = edits.add(laptop, place, 'update', 3000)
  const deletion = Object.assign(edits.add(phone, place, 'delete', 4000), { madeAtMs: 4010 })
  const after = edits.add(phone, place, 'update', 4005)
  expect([before, meanwhile, after].map(edit => edits.replacersOf(edit))).toEqual([
    [deletion],
    [],
    []
  ])
})

test('marks are found in a stored set, and nowhere else', () => {
  const stored = JSON.stringify([`+${JSON.stringify('~12~')}`, '~3~', `+${JSON.stringify('~7~')}`])
  expect(marksIn(new TextEncoder().encode(stored))).toEqual(['~12~', '~7~'])
})
