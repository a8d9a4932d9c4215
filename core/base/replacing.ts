/**
 * Returns a proxy that overrides some members of `object` and delegates the rest to it. Delegation also works
 * for members that use private fields.
 */
export function replacing<T extends object>(object: T, members: Partial<T>): T {
  return new Proxy(object, {
    get(_, name) {
      if (Object.hasOwn(members, name)) return Reflect.get(members, name);
      const member = Reflect.get(object, name);
      return typeof member === "function" ? member.bind(object) : member;
    },
  });
}
