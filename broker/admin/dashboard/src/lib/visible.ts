// Characters that are invisible, or that reorder the text around them, are shown by their code.
import { options, type ComponentChildren } from "preact";

// Line breaks and tabs stay. So do the two joiners, which emoji and several scripts need.
export const INVISIBLE = /(?![\t\n\r]|\u200c|\u200d)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

export function visible(text: string): string {
  return text.replace(INVISIBLE, (char) => `‹U+${char.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}›`);
}

function visibleChildren(children: ComponentChildren): ComponentChildren {
  if (typeof children === "string") return visible(children);
  return Array.isArray(children) ? children.map(visibleChildren) : children;
}

// Applies to every text that the page renders, so that no screen can forget it. Links and form fields keep the exact value.
export function showInvisibleCharacters(): void {
  const next = options.vnode;
  options.vnode = (vnode) => {
    if (vnode.type && vnode.props.children) vnode.props.children = visibleChildren(vnode.props.children);
    next?.(vnode);
  };
}
