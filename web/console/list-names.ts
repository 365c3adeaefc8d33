/** The name of a list for people. A team's id says nothing, so its name stands for it. */

/** The collection, and its groups. `in` escapes the colons of a group. */
function partsOf(list: string): readonly [name: string, ...groups: string[]] {
  const [name = ''] = list.split(':', 1)
  const groups = list.slice(name.length).matchAll(/:((?:\\.|[^:])*)/gs)
  return [name, ...Array.from(groups, ([, group = '']) => group.replaceAll(/\\(.)/gs, '$1'))]
}

/** The first group, which is the id of a team if the list has one. */
export const teamOf = (list: string): string | undefined => partsOf(list)[1]

/** `expenses:Our flat`, or the name as it is. */
export function titleOf(list: string, teamNames: ReadonlyMap<string, string>): string {
  const [name, team = '', ...rest] = partsOf(list)
  const teamName = teamNames.get(team)
  return teamName ? [name, teamName, ...rest].join(':') : list
}
