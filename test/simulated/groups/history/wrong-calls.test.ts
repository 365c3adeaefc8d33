/** A call of a history that names something else than it can act on changes nothing. */
import { expect, test } from 'vitest'
import { family, milk } from './family.ts'

/** Each of two lists has an entry 'milk', which was added and then renamed. */
async function twoLists() {
  const { ada, run, online } = await family()
  const { items } = await online(ada)
  const [home, work] = [items.in('home'), items.in('work')]
  for (const [name, list] of Object.entries({ home, work })) {
    await run(list.put('milk', { ...milk, title: `PIN of ${name}` }))
    await run(list.put('milk', milk))
  }
  return { run, home, work }
}

test.each([
  ['added', 'is of another list'],
  ['edited', 'is of another list'],
  ['added', 'was erased'],
  ['edited', 'was erased']
])('a line of the type %s is not restored if it %s', async (type, fault) => {
  const { run, home, work } = await twoLists()
  const lines = await run((fault === 'was erased' ? home : work).history.lines())
  const line = lines.find(each => each.type === type) ?? expect.unreachable()
  if (fault === 'was erased') await run(home.history.erase('milk'))
  await expect(run(home.history.restore(line))).rejects.toMatchObject({ code: 'ERR_CONFLICT' })
  expect((await run(home.get('milk'))).value).toEqual(milk)
})

test('emptyBin erases nothing if it is told to erase only some entries', async () => {
  const { run, home } = await twoLists()
  await run(home.delete('milk'))
  const { emptyBin } = home.history as { emptyBin: (only: unknown) => Promise<void> }
  for (const only of ['tea', { entry: 'tea' }, []])
    await expect(run(emptyBin(only))).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  expect(await run(home.history.bin())).toMatchObject([{ entry: 'milk' }])
})
