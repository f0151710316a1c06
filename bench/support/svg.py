"""The colours and elements of the plots."""

COLOURS = ["#0b6e4f", "#d1495b", "#2e5eaa", "#8e5ea2", "#777777"]
INK, FAINT, GRID = "#222222", "#888888", "#e6e6e6"


def text(x, y, content, anchor="middle", colour=INK, size=12, more=""):
    return (f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}" fill="{colour}" '
            f'font-size="{size}"{more}>{content}</text>')


def line(x1, y1, x2, y2, colour, more=""):
    return (f'<line x1="{x1:.1f}" y1="{y1:.1f}" x2="{x2:.1f}" y2="{y2:.1f}" '
            f'stroke="{colour}"{more}/>')
