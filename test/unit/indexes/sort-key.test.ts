/** The sort key of names. */
import { expect, test } from 'vitest'
import { sortKeyOf } from '../../../src/indexes/search/sort-key.ts'

test.for([
  [
    'anna',
    'Ärztehaus',
    'Ben',
    'Émile',
    'Eva',
    'Łukasz',
    'Østen',
    'Paul',
    'Straße',
    'Strauß',
    'Zoe'
  ],
  ['Ann', 'Ann Zoe', 'Anna', 'Anna-Lena', 'Anna Maria', 'Annabel'],
  ['Oakes', 'O’Brien', '"Ochoa"', ' Odell'],
  ['', '7 Up', 'Room', 'Room 2', 'Room ๓', 'Room 09', 'Room 10', 'Room 10a', 'Room 100', 'Room A'],
  ['Adam', 'ʿAli', 'Ben', 'Ɗanjuma', 'Eva'],
  ['Асан', 'Әлия', 'Ғани', 'Дана', 'Қайрат', 'Олжас', 'Өмір', 'Ұлан', 'Яна'],
  ['Άννα', 'βασίλης', 'Ώρα'],
  ['Гнат', 'Ґанок', 'Дан', 'Ёж', 'Ем', 'Євген', 'Жанна', 'Иван', 'Ірина', 'Йосип', 'Юра', 'Яна'],
  ['أحمد', 'بهرام', 'پری', 'تارا', 'جواد', 'چمن', 'حسن', 'کاوه', 'گلی', 'لیلا'],
  ['アイ', 'かい', 'ガク', 'かこ', 'きむら'],
  ['가나', '각', '김', '나'],
  ['กมล', 'เกศ', 'ขวัญ', 'ไข่', 'คม']
])('%s, %s, %s and so on are in order', names => {
  const keys = names.map(sortKeyOf)
  expect(keys.toSorted()).toEqual(keys)
  expect(new Set(keys).size).toBe(keys.length)
})

test('the keys that stored indexes hold', () => {
  expect(['MÜLLER-Lüd 012', 'Іра', 'ガス'].map(sortKeyOf)).toEqual([
    'muller lud 0212',
    'и\uffffіра',
    'かす'
  ])
})

test('a key fits an index however long its name is, and only a text has one', () => {
  for (const piece of ['a', 'ﷺ', '1a', '9', 'і', '𠮷'])
    expect(sortKeyOf(piece.repeat(10_000)).length).toBeLessThanOrEqual(256)
  expect(() => sortKeyOf(undefined as never)).toThrow('sortKeyOf needs a text, got undefined')
})
