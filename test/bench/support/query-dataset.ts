const CITIES = 200;
const FRIENDS_PER_PERSON = 5;

/** Fewer people cannot have five distinct friends each. */
export const PEOPLE_MIN = 100;

export interface City {
  readonly id: number;
  readonly name: string;
}

export interface Person {
  readonly id: number;
  readonly name: string;
  readonly age: number;
  readonly team: number;
  readonly bio: string;
}

export interface Relationship {
  readonly source: number;
  readonly target: number;
  readonly since: number;
}

export interface SocialGraph {
  readonly cities: readonly City[];
  readonly people: readonly Person[];
  readonly livesIn: readonly Relationship[];
  readonly knows: readonly Relationship[];
}

/** A Lehmer generator, so that every engine gets the same data and parameters. */
export function seededRandom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}

export function relationshipCount(size: number): number {
  return size * (FRIENDS_PER_PERSON + 1);
}

/**
 * Generates `size` people. Friendships are skewed, so that person 0 is a hub. There are no loops, and
 * no pair is connected twice in either direction.
 */
export function generateGraph(size: number): SocialGraph {
  const random = seededRandom(1);
  const below = (limit: number): number => Math.floor(random() * limit);
  const cities = Array.from({ length: CITIES }, (_, id) => ({ id, name: `city ${id}` }));
  const people = Array.from({ length: size }, (_, id) => ({
    id,
    name: `name ${below(1e9)}`,
    age: 18 + below(70),
    team: below(1000),
    bio: `likes topic${below(5000)} and topic${below(5000)} and writes about them now and then`,
  }));
  const livesIn = people.map(({ id }) => ({ source: id, target: below(CITIES), since: 2000 }));
  const knows: Relationship[] = [];
  const pairs = new Set<number>();
  while (knows.length < size * FRIENDS_PER_PERSON) {
    const source = below(size);
    const target = Math.floor(random() ** 3 * size);
    const pair = Math.min(source, target) * size + Math.max(source, target);
    if (source === target || pairs.has(pair)) continue;
    pairs.add(pair);
    knows.push({ source, target, since: 1990 + below(35) });
  }
  return { cities, people, livesIn, knows };
}
