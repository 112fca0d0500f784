"""Small maps in OpenStreetMap's XML format."""

from xml.sax.saxutils import quoteattr

STEP = 0.001
"""The grid on which nodes lie, near 60° N: 111 m to the north, and 56 m to the east. [°]"""


def degrees(node):
    """Return the latitude and longitude of a node, whose digits are its row and its column."""
    row, column = divmod(abs(node), 10)
    return [round(60 + row * STEP, 7), round(25 + column * STEP, 7)]


def way(*nodes, highway="residential", maxspeed="40", **tags):
    tags |= {"highway": highway, "maxspeed": maxspeed}
    return nodes, {key.replace("__", ":"): value for key, value in tags.items() if value}


def write_osm(path, *ways, node_tags=None, missing=()):
    """Write a map whose nodes come after its ways, as in an answer of the Overpass API."""

    def tag_xml(tags):
        return "".join(f"<tag k={quoteattr(key)} v={quoteattr(it)}/>" for key, it in tags.items())

    lines = ['<?xml version="1.0" encoding="UTF-8"?>', '<osm version="0.6">']
    for number, (nodes, tags) in enumerate(ways, 1):
        references = "".join(f'<nd ref="{node}"/>' for node in nodes)
        lines.append(f'<way id="{number}">{references}{tag_xml(tags)}</way>')
    for node in sorted({node for nodes, _ in ways for node in nodes} - set(missing)):
        lat, lon = degrees(node)
        tags = tag_xml((node_tags or {}).get(node, {}))
        lines.append(f'<node id="{node}" lat="{lat}" lon="{lon}">{tags}</node>')
    path.write_text("\n".join([*lines, "</osm>"]), "utf-8")
    return path
