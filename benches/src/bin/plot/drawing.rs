//! Drawing of the charts as SVG, with a white background.

use plotters::coord::Shift;
use plotters::element::DashedPathElement;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::chart::{Chart, Curve, Mark, Panel};
use crate::figures::Point;

/// Width in pixels. It is large because all coordinates are whole numbers; with a smaller width,
/// dashes would be uneven.
const WIDTH: u32 = 1920;
const HEIGHT: u32 = 1038;
/// Height of the head with title, notes and legend.
const HEAD: u32 = 248;
/// Margin around the head and around each panel.
const MARGIN: i32 = 28;
/// Right margin, wide enough for half of the last number below a panel.
const RIGHT_MARGIN: i32 = 48;
/// Vertical positions of the notes.
const NOTES_Y: [i32; 3] = [84, 122, 160];
/// Vertical position, length and distance of the lines in the legend.
const LEGEND_Y: i32 = 228;
const LEGEND_LINE: i32 = 76;
const LEGEND_STEP: i32 = 340;
/// Half the size of a mark.
const MARK: i32 = 10;
/// Half the length of the cap at each end of a bar.
const BAR_END: i32 = 7;
/// Length of a dash and of the gap after it.
const DASH: i32 = 16;
const GAP: i32 = 9;
/// Line widths.
const THICK: u32 = 4;
const THIN: u32 = 2;
/// Font sizes, in the library's unit.
const TITLE: f64 = 48.0;
const CAPTION: f64 = 40.0;
const LABEL: f64 = 34.0;
const NOTE: f64 = 31.0;
/// Factor by which a horizontal axis extends beyond its values on either side.
const ROOM: f64 = 1.35;

const FONT: &str = "sans-serif";
const GRID: RGBColor = RGBColor(221, 221, 221);
const INK: RGBColor = RGBColor(34, 34, 34);

type Canvas<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type Pixel = (i32, i32);

/// Returns the complete file.
///
/// # Errors
///
/// There is no known cause, because the drawing goes to memory.
pub(crate) fn svg(chart: &Chart) -> anyhow::Result<String> {
    let mut svg = String::new();
    {
        let canvas = SVGBackend::with_string(&mut svg, (WIDTH, HEIGHT)).into_drawing_area();
        canvas.fill(&WHITE)?;
        head(&canvas, chart)?;
        let (_, below) = canvas.split_vertically(HEAD);
        let axes = Axes::around(chart);
        let columns = below.split_evenly((1, chart.panels.len()));
        for (column, panel) in columns.iter().zip(&chart.panels) {
            draw_panel(&canvas, column, panel, &axes, chart)?;
        }
        canvas.present()?;
    }
    Ok(svg)
}

fn head(canvas: &Canvas<'_>, chart: &Chart) -> anyhow::Result<()> {
    canvas.draw(&Text::new(chart.title.as_str(), (MARGIN, 24), text(TITLE)))?;
    for (note, y) in chart.notes.iter().zip(NOTES_Y) {
        canvas.draw(&Text::new(note.as_str(), (MARGIN, y), text(NOTE)))?;
    }
    let middle = text(LABEL).pos(Pos::new(HPos::Left, VPos::Center));
    for (curve, index) in chart.legend().iter().zip(0..) {
        let x = MARGIN + index * LEGEND_STEP;
        line(canvas, vec![(x, LEGEND_Y), (x + LEGEND_LINE, LEGEND_Y)], curve)?;
        mark(canvas, (x + LEGEND_LINE / 2, LEGEND_Y), curve)?;
        let at = (x + LEGEND_LINE + MARK * 2, LEGEND_Y);
        canvas.draw(&Text::new(curve.name.as_str(), at, middle.clone()))?;
    }
    Ok(())
}

fn text(size: f64) -> TextStyle<'static> {
    (FONT, size).into_font().color(&INK)
}

fn draw_panel(
    canvas: &Canvas<'_>,
    column: &Canvas<'_>,
    panel: &Panel,
    axes: &Axes,
    chart: &Chart,
) -> anyhow::Result<()> {
    let x = (axes.left..axes.right).log_scale().with_key_points(axes.clients.clone());
    let y = (axes.low..axes.high).log_scale().with_key_points(axes.steps.clone());
    let mut plot = ChartBuilder::on(column)
        .margin(MARGIN)
        .margin_right(RIGHT_MARGIN)
        .caption(panel.title, text(CAPTION))
        .x_label_area_size(96)
        .y_label_area_size(156)
        .build_cartesian_2d(x, y)?;
    plot.configure_mesh()
        .bold_line_style(GRID.stroke_width(THIN))
        .light_line_style(TRANSPARENT)
        .axis_style(INK.stroke_width(THIN))
        .label_style(text(NOTE))
        .axis_desc_style(text(LABEL))
        .x_desc(chart.load)
        .y_desc(chart.quantity)
        .x_label_formatter(&|value| number(*value))
        .y_label_formatter(&|value| number(*value))
        .draw()?;
    let place = |clients: u32, value: f64| {
        plot.plotting_area().map_coordinate(&(f64::from(clients), value))
    };
    for curve in &panel.curves {
        let middle = |point: &Point| place(point.clients, point.median);
        line(canvas, curve.points.iter().map(middle).collect(), curve)?;
        for point in &curve.points {
            let [least, most] = [point.least, point.most].map(|end| place(point.clients, end));
            bar(canvas, least, most, curve)?;
            mark(canvas, middle(point), curve)?;
        }
    }
    Ok(())
}

/// Axes shared by all panels of a chart, so that the panels can be compared.
///
/// - `low < high` and `left < right`, all greater than 0; every point lies between them.
#[derive(Clone, Debug, PartialEq)]
struct Axes {
    left: f64,
    right: f64,
    low: f64,
    high: f64,
    /// Numbers of clients, ascending and unique.
    clients: Vec<f64>,
    /// Marks of the axis: 1, 2 and 5 times powers of ten, from `low` to `high`.
    steps: Vec<f64>,
}

impl Axes {
    fn around(chart: &Chart) -> Axes {
        let mut clients: Vec<u32> = chart.points().map(|point| point.clients).collect();
        clients.sort_unstable();
        clients.dedup();
        let clients: Vec<f64> = clients.into_iter().map(f64::from).collect();
        let least = chart.points().map(|point| point.least).fold(f64::INFINITY, f64::min);
        let most = chart.points().map(|point| point.most).fold(0.0, f64::max);
        let steps = steps(least, most);
        Axes {
            left: clients.first().map_or(1.0, |least| least / ROOM),
            right: clients.last().map_or(2.0, |most| most * ROOM),
            low: steps.first().copied().unwrap_or(1.0),
            high: steps.last().copied().unwrap_or(2.0),
            clients,
            steps,
        }
    }
}

/// Returns the shortest run of 1, 2 and 5 times powers of ten that encloses both values.
fn steps(least: f64, most: f64) -> Vec<f64> {
    let [below, above] = [least, most].map(|value| value.log10().floor() as i32);
    // One additional power at either end, because a power of ten does not enclose itself and
    // logarithms are rounded.
    let powers = below - 1..=above + 1;
    let all: Vec<f64> = powers.flat_map(|power| [1.0, 2.0, 5.0].map(|n| n * ten(power))).collect();
    let start = all.iter().rposition(|step| *step < least).unwrap_or(0);
    let end = all.iter().position(|step| *step > most).map_or(all.len(), |last| last + 1);
    all[start..end].to_vec()
}

fn ten(power: i32) -> f64 {
    // A negative power of ten has no exact binary representation. The division returns the nearest
    // value, which equals the literal.
    if power < 0 { 1.0 / 10f64.powi(-power) } else { 10f64.powi(power) }
}

fn line(canvas: &Canvas<'_>, pixels: Vec<Pixel>, curve: &Curve) -> anyhow::Result<()> {
    let style = colour(curve).stroke_width(THICK);
    if curve.dashed {
        canvas.draw(&DashedPathElement::new(pixels, DASH, GAP, style))?;
    } else {
        canvas.draw(&PathElement::new(pixels, style))?;
    }
    Ok(())
}

/// Draws a bar from the minimum to the maximum of the rounds.
fn bar(canvas: &Canvas<'_>, least: Pixel, most: Pixel, curve: &Curve) -> anyhow::Result<()> {
    let style = colour(curve).stroke_width(THIN);
    canvas.draw(&PathElement::new(vec![least, most], style))?;
    for (x, y) in [least, most] {
        let end = vec![(x - BAR_END, y), (x + BAR_END, y)];
        canvas.draw(&PathElement::new(end, style))?;
    }
    Ok(())
}

/// Draws a mark, which is hollow on a dashed line.
fn mark(canvas: &Canvas<'_>, at: Pixel, curve: &Curve) -> anyhow::Result<()> {
    fill(canvas, at, curve.mark, MARK, colour(curve))?;
    if curve.dashed {
        fill(canvas, at, curve.mark, MARK - THICK as i32, WHITE)?;
    }
    Ok(())
}

fn fill(
    canvas: &Canvas<'_>,
    (x, y): Pixel,
    mark: Mark,
    half: i32,
    colour: RGBColor,
) -> anyhow::Result<()> {
    let style = colour.filled();
    match mark {
        Mark::Circle => canvas.draw(&Circle::new((x, y), half, style))?,
        Mark::Square => {
            let corners = [(x - half, y - half), (x + half, y + half)];
            canvas.draw(&Rectangle::new(corners, style))?;
        }
    }
    Ok(())
}

/// Returns one of two colours that colour-blind readers can distinguish; one is also darker than
/// the other.
fn colour(curve: &Curve) -> RGBColor {
    match curve.mark {
        Mark::Square => RGBColor(213, 94, 0),
        Mark::Circle => RGBColor(0, 90, 160),
    }
}

/// Formats a number with thousands separators and only the necessary decimals.
fn number(value: f64) -> String {
    let text = value.to_string();
    let (whole, fraction) = text.split_at(text.find('.').unwrap_or(text.len()));
    let mut shown = String::new();
    for (index, digit) in whole.chars().enumerate() {
        if index > 0 && (whole.len() - index) % 3 == 0 {
            shown.push(',');
        }
        shown.push(digit);
    }
    shown + fraction
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::{Figures, example};

    #[test]
    fn a_drawing_is_whole_and_names_what_it_shows() {
        let figures = Figures::parse(&example().to_string()).unwrap();
        let charts = [Chart::throughput(&figures).unwrap(), Chart::latency(&figures).unwrap()];
        for chart in charts {
            let svg = svg(&chart).unwrap();
            assert!(svg.starts_with("<svg ") && svg.trim_end().ends_with("</svg>"), "{svg}");
            let background = svg.lines().nth(1).unwrap();
            assert!(background.contains(r##"fill="#FFFFFF""##), "{background}");
            let opened = svg.matches("<text").count();
            assert_eq!(opened, svg.matches("</text>").count());
            for shown in
                ["etcd", "kv_service", "writes", "reads", "concurrent calls", chart.quantity]
            {
                assert!(svg.contains(shown), "{shown}");
            }
            assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
        }
    }

    #[test]
    fn an_axis_reaches_beyond_its_figures_and_no_further() {
        assert_eq!(steps(0.46, 3.0), [0.2, 0.5, 1.0, 2.0, 5.0]);
        assert_eq!(steps(1.0, 1.0), [0.5, 1.0, 2.0]);
        assert_eq!(steps(490.0, 60_000.0).first(), Some(&200.0));
        assert_eq!(steps(490.0, 60_000.0).last(), Some(&100_000.0));
    }

    #[test]
    fn numbers_are_as_people_write_them() {
        let shown = [0.2, 1.0, 500.0, 1024.0, 100_000.0].map(number);
        assert_eq!(shown, ["0.2", "1", "500", "1,024", "100,000"]);
    }
}
