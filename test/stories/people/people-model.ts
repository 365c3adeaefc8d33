/**
 * The reference model of a simulation in which people join a group and are removed
 * (`people-run.ts`): who must have which item, and who must not. An *item* is one edit: a text that
 * is put once, under a key of its own.
 */
import type { Invite } from '../../../src/store/api/invite.ts'
import type { GroupPeople } from '../../../src/groups/api/people.ts'
import type { PersonDevice } from './person-device.ts'

export interface Member {
  readonly name: string
  readonly id: string
  readonly devices: readonly [PersonDevice, ...PersonDevice[]]
}

export interface Removal {
  readonly member: Member
  /** The links that the group had before this removal, all of which the removed member may know. */
  readonly links: readonly Invite[]
  /** How many items had been added at the removal. The removed member must read no later one. */
  readonly itemCount: number
}

interface Item {
  readonly text: string
  readonly author: Member
  readonly peerId: string
  /**
   * True once its author's page has reported it as in the mailbox. The item must then outlast her
   * removal.
   */
  isInMailbox: boolean
}

export class PeopleModel {
  readonly problems: string[] = []
  readonly removals: Removal[] = []
  readonly items: Item[] = []
  members: readonly Member[] = []

  removed(member: Member, links: readonly Invite[]): void {
    this.members = this.members.filter(each => each !== member)
    this.removals.push({ member, links: [...links], itemCount: this.items.length })
  }

  /**
   * A member has only items that the model knows. Any other text is a forgery by a removed person.
   */
  checkMember({ name }: Member, texts: readonly string[]): void {
    for (const text of texts)
      if (!this.items.some(item => item.text === text))
        this.problems.push(`UNWANTED: ${name} has "${text}" of a person who had been removed`)
  }

  checkRemoved({ member, itemCount }: Removal, texts: readonly string[]): void {
    for (const { text } of this.items.slice(itemCount))
      if (texts.includes(text))
        this.problems.push(`UNWANTED: ${member.name} reads "${text}" after her removal`)
  }

  /**
   * After all devices have visited, a member has each item once, knows its writer, and lists the
   * right members. If Ada has removed Ben, only those items of his are demanded that had reached a
   * mailbox.
   */
  checkAtEnd({ name }: Member, owner: Member, texts: readonly string[], people: GroupPeople): void {
    for (const { text, author, peerId, isInMailbox } of this.items) {
      const copies = texts.filter(each => each === text).length
      if (copies === 0 && (isInMailbox || this.members.includes(author)))
        this.problems.push(`VANISHED: ${name} lacks "${text}"`)
      if (copies > 1) this.problems.push(`INVENTED: ${name} has "${text}" twice`)
      if (copies > 0 && people.personOf(peerId)?.name !== author.name)
        this.problems.push(`OUTDATED: ${name} does not know that ${author.name} wrote "${text}"`)
    }
    const shown = people.members
      .map(each => `${each.name}${each.isOwner ? ' (owner)' : ''}`)
      .toSorted()
      .join()
    const expected = this.members
      .map(each => `${each.name}${each === owner ? ' (owner)' : ''}`)
      .toSorted()
      .join()
    if (shown !== expected) this.problems.push(`OUTDATED: ${name} lists ${shown}, not ${expected}`)
  }
}
