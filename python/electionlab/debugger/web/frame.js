// The frame around a view, which handles the theme and the size of the text.

import { clear, make, presses } from "./elements.js";
import { Page } from "./page.js";
import { SimpleView } from "./simple.js";

export class Frame {
    // `chapters` are {title, source}. The view fills `stage`, and the theme applies to `root`.
    constructor(root, chapters, height, stage = root) {
        this.root = root;
        this.stage = stage;
        // The course's pages link to its first page, unless they are embedded or were moved.
        this.home = top === self && /\/students\/[^/]+$/.test(location.pathname)
            && root.dataset.home;
        this.fillsPage = stage.id === "debugger" && top === self;
        this.chapters = chapters;
        this.height = height; // in pixels for each view, or null to fill the page
        this.large = false;
        this.theme = "auto";
        root.classList.add("el-frame");
        this.themeQuery = matchMedia("(prefers-color-scheme: dark)");
        this.onTheme = () => this.applyTheme();
        this.themeQuery.addEventListener("change", this.onTheme);
        this.watchTheme = new MutationObserver(this.onTheme);
        this.watchTheme.observe(document.body, { attributeFilter: ["data-jp-theme-light"] });
        this.applyTheme();
        this.returnFocusAfterClicks();
        this.ignoreHeldKeys();
    }

    // A held key presses a button only once, because the first press may put a fault in its place.
    ignoreHeldKeys() {
        this.root.addEventListener("keydown", (e) => {
            if (!e.repeat || !presses(e) || !e.target.closest("button, [role=button]")) return;
            e.preventDefault();
            e.stopPropagation();
        }, true);
    }

    // After a click on a button or in a menu, the space bar must pause, and not repeat that click.
    // A reader who came by keyboard keeps the focus.
    returnFocusAfterClicks() {
        const { root } = this, focus = () => this.view?.root.focus({ preventScroll: true });
        root.addEventListener("click", ({ detail, target }) => {
            const button = target.closest("button:focus, [role=button]:focus");
            if (detail && button && !button.closest("[role=dialog]")) focus();
        });
        let menu = null;
        root.addEventListener("pointerdown", ({ target }) => { menu = target.closest("select"); });
        root.addEventListener("keyup", ({ key }) => { if (key === "Tab") menu = null; });
        root.addEventListener("change", ({ target }) => {
            if (target === menu) focus();
            menu = null;
        });
    }

    async open(view, chapter = 0, moment = undefined) {
        this.view?.close();
        const inner = make("div", { class: `el-${view}`, tabindex: -1 });
        if (this.height) inner.style.setProperty("--el-height", `${this.height[view]}px`);
        // Keys work right away in a page of its own, and keep working when the view changes.
        const { activeElement: active, body } = document;
        const alone = this.root.id === "debugger" && top === self;
        const focus = (alone && active === body) || this.stage.contains(active);
        clear(this.stage, inner);
        if (focus) inner.focus({ preventScroll: true });
        this.view = view === "full" ? new Page(inner, this.chapters[chapter].source, this)
            : new SimpleView(inner, this.chapters, this);
        this.chapter = chapter;
        await (view === "full" ? this.view.start(moment) : this.view.open(chapter, moment));
    }

    close() {
        this.view?.close();
        for (const { source } of this.chapters) source.close();
        this.themeQuery.removeEventListener("change", this.onTheme);
        this.watchTheme.disconnect();
    }

    // Shows a message on top of the view, until the reader dismisses it.
    notice(text) {
        this.root.querySelector(".el-notice")?.remove();
        const box = make("div", { class: "el-notice", role: "alert" }, make("span", { text }),
            make("button", { type: "button", text: "OK", onclick: () => box.remove() }));
        this.root.append(box);
    }

    get dark() {
        return this.root.classList.contains("el-dark");
    }

    applyTheme() {
        const jupyter = document.body.dataset.jpThemeLight;
        const around = jupyter ? jupyter === "false" : this.themeQuery.matches;
        const dark = this.theme === "dark" || (this.theme === "auto" && around);
        this.root.classList.toggle("el-dark", dark);
        document.body.classList.toggle("el-page-dark",
            dark && document.body.classList.contains("el-page"));
        this.view?.render();
    }

    setTheme(theme) {
        this.theme = theme;
        this.applyTheme();
    }

    enlarge() {
        this.large = !this.large;
        this.root.classList.toggle("el-large", this.large);
        this.view.render();
    }
}
