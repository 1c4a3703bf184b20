//! Renders a failure forecast as text (`text`) or as JSON (`json`).

mod json;
mod text;

pub use self::json::render_forecast_json;
pub use self::text::{ForecastText, render_forecast_page};
